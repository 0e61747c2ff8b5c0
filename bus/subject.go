package bus

import (
	"errors"
	"fmt"
	"strings"

	"github.com/regent/regent/policy/node"
)

// Cluster is the name of a cluster: [A-Za-z0-9_-]+, at most 32 bytes. It is the second token of
// every subject. So clusters in one NATS account never get each other's messages.
type Cluster string

// ErrCluster is wrapped by every error of ParseCluster.
var ErrCluster = errors.New("invalid cluster name")

const clusterMax = 32 // bytes; names of buckets, streams and metrics begin with it

// ParseCluster checks the characters and the length of s.
func ParseCluster(s string) (Cluster, error) {
	switch {
	case s == "":
		return "", fmt.Errorf("%w: empty", ErrCluster)
	case len(s) > clusterMax:
		return "", fmt.Errorf("%w %q: longer than %d bytes", ErrCluster, s[:clusterMax]+"…", clusterMax)
	case node.Token(s) != s:
		return "", fmt.Errorf("%w %q: only letters, digits, _ and - are allowed", ErrCluster, s)
	}
	return Cluster(s), nil
}

// root is the first token of every subject.
const root = "regent"

// Kind is the third token of a subject. It says what the subject is for.
type Kind string

// All kinds of subjects.
const (
	KindBeat   Kind = "hb"    // regent.CLUSTER.hb.NODE
	KindAPI    Kind = "api"   // regent.CLUSTER.api.NODE.VERB; a login with a role adds .KEY
	KindNode   Kind = "node"  // regent.CLUSTER.node.NODE.PART…
	KindRecord Kind = "kv"    // regent.CLUSTER.kv.PART…
	KindEvent  Kind = "event" // regent.CLUSTER.event.TYPE.NAME
	KindCert   Kind = "cert"  // regent.CLUSTER.cert.NODE
	KindApp    Kind = "app"   // regent.CLUSTER.app.APP.PART…
)

// ofNode reports whether the name of a node follows the kind.
func (k Kind) ofNode() bool {
	return k == KindBeat || k == KindAPI || k == KindNode || k == KindCert
}

// parts returns how many tokens may follow the kind (and the node).
func (k Kind) parts() (least, most int) {
	switch k {
	case KindBeat, KindCert:
		return 0, 0
	case KindAPI:
		return 1, 2
	case KindEvent:
		return 2, 2
	case KindApp:
		return 2, partsMax
	case KindNode, KindRecord:
		return 1, partsMax
	}
	return 0, -1
}

// partsMax is the largest number of parts in any subject.
const partsMax = 8

// Subject is a parsed subject. Parts are plain text. In the subject each part is one token, escaped
// by node.Token.
type Subject struct {
	Kind  Kind
	Node  node.Name // only for KindBeat, KindAPI, KindNode and KindCert
	Parts []string  // by kind: the verb; the path below the node; the parts of the key; type and name of the event; the app and the path below it
}

// Subject returns the text of s. Parse reads it back.
func (c Cluster) Subject(s Subject) string {
	tokens := []string{root, string(c), string(s.Kind)}
	if s.Kind.ofNode() {
		tokens = append(tokens, node.Token(string(s.Node)))
	}
	for _, p := range s.Parts {
		tokens = append(tokens, node.Token(p))
	}
	return strings.Join(tokens, ".")
}

// Beat is the subject of the heartbeats of n.
func (c Cluster) Beat(n node.Name) string { return c.Subject(Subject{Kind: KindBeat, Node: n}) }

// Beats matches the heartbeats of all nodes.
func (c Cluster) Beats() string { return c.all(KindBeat) + ".*" }

// Cert is the subject on which a warden reports that the agent of n is dead.
func (c Cluster) Cert(n node.Name) string { return c.Subject(Subject{Kind: KindCert, Node: n}) }

// Certs matches the certificates about all nodes.
func (c Cluster) Certs() string { return c.all(KindCert) + ".*" }

// API is the subject of one verb of the service of n.
func (c Cluster) API(n node.Name, verb string) string {
	return c.Subject(Subject{Kind: KindAPI, Node: n, Parts: []string{verb}})
}

// APIAs is like API, for a login with a role. The NATS servers let only the owner of key publish
// there. So the node knows who asks.
func (c Cluster) APIAs(n node.Name, verb, key string) string { return c.API(n, verb) + "." + key }

// Node is a subject for messages to n.
func (c Cluster) Node(n node.Name, parts ...string) string {
	return c.Subject(Subject{Kind: KindNode, Node: n, Parts: parts})
}

const pingPart = "ping"

// Ping is the subject on which n answers pings.
func (c Cluster) Ping(n node.Name) string { return c.Node(n, pingPart) }

const messagePart = "msg"

// Messages is the subject of messages from processes of other nodes to processes of n.
func (c Cluster) Messages(n node.Name) string { return c.Node(n, messagePart) }

// Record is the subject on which each change of a record is published again. The parts are those of
// the record's key: kind and name ("app", "myapp"), or one word ("config").
func (c Cluster) Record(parts ...string) string {
	return c.Subject(Subject{Kind: KindRecord, Parts: parts})
}

// Records matches the subjects of all records.
func (c Cluster) Records() string { return c.all(KindRecord) + ".>" }

// Event is the subject of one entry in the history of an app or a node.
func (c Cluster) Event(typ, name string) string {
	return c.Subject(Subject{Kind: KindEvent, Parts: []string{typ, name}})
}

// Events matches the whole history.
func (c Cluster) Events() string { return c.all(KindEvent) + ".>" }

func (c Cluster) all(k Kind) string { return root + "." + string(c) + "." + string(k) }

// ErrSubject is wrapped by every error of Parse.
var ErrSubject = errors.New("not a subject of this cluster")

// Parse reads a subject of this cluster. It refuses wildcards and everything that Subject can't
// build.
func (c Cluster) Parse(subject string) (Subject, error) {
	tokens := strings.Split(subject, ".")
	if len(tokens) < 4 || tokens[0] != root || tokens[1] != string(c) {
		return Subject{}, fmt.Errorf("%w: %q", ErrSubject, subject)
	}
	s := Subject{Kind: Kind(tokens[2])}
	tokens = tokens[3:]
	if s.Kind.ofNode() {
		n, err := parseNode(tokens[0])
		if err != nil {
			return Subject{}, fmt.Errorf("%w: %q: %w", ErrSubject, subject, err)
		}
		s.Node, tokens = n, tokens[1:]
	}
	if least, most := s.Kind.parts(); len(tokens) < least || len(tokens) > most {
		return Subject{}, fmt.Errorf("%w: %q: not the form of any of them", ErrSubject, subject)
	}
	parts, err := parseParts(tokens)
	if err != nil {
		return Subject{}, fmt.Errorf("%w: %q: %w", ErrSubject, subject, err)
	}
	s.Parts = parts
	return s, nil
}

func parseNode(token string) (node.Name, error) {
	text, err := node.Untoken(token)
	if err != nil {
		return "", err
	}
	return node.Parse(text)
}

// errEmptyToken: the subject has two dots in a row, or ends with a dot.
var errEmptyToken = errors.New("empty token")

func parseParts(tokens []string) ([]string, error) {
	var parts []string
	for _, t := range tokens {
		text, err := node.Untoken(t)
		if err != nil {
			return nil, err
		}
		if text == "" {
			return nil, errEmptyToken
		}
		parts = append(parts, text)
	}
	return parts, nil
}
