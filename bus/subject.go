package bus

import (
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Cluster is the name of a cluster: [A-Za-z0-9_-]+, at most 32 bytes. It is the second token of
// every subject. So clusters in one NATS account never get each other's messages.
type Cluster string

// ErrCluster is wrapped by every error of ParseCluster.
var ErrCluster = errors.New("invalid cluster name")

const clusterMax = 32 // bytes; the cluster's name is part of the names of buckets, streams and metrics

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

// subject returns regent.CLUSTER.TOKEN.TOKEN….
func (c Cluster) subject(tokens ...string) string {
	return "regent." + string(c) + "." + strings.Join(tokens, ".")
}

func token(n node.Name) string { return node.Token(string(n)) }

// Heartbeat returns the subject for the heartbeats of node n.
func (c Cluster) Heartbeat(n node.Name) string { return c.subject("hb", token(n)) }

// directHeartbeat is the subject of heartbeats that go only to one node.
func (c Cluster) directHeartbeat(to node.Name, fromToken string) string {
	return c.subject("node", token(to), "hb", fromToken)
}

// pulse is the subject of the pulses, and of the answers, that one node sends to another.
func (c Cluster) pulse(to node.Name, fromToken string) string {
	return c.subject("node", token(to), "pulse", fromToken)
}

// digests is the subject on which a voter passes heartbeats and changes on to its clients.
func (c Cluster) digests(voter node.Name) string { return c.subject("digest", token(voter)) }

// hello is where a client asks a voter for digests.
func (c Cluster) hello(voter node.Name) string { return c.subject("node", token(voter), "digest") }

// Death returns the subject on which the warden of node n announces that the node and its apps are dead.
func (c Cluster) Death(n node.Name) string { return c.subject("cert", token(n)) }

// Ping is the subject on which n answers pings.
func (c Cluster) Ping(n node.Name) string { return c.subject("node", token(n), "ping") }

// Voters is where a node answers the questions of other nodes about the voters.
func (c Cluster) Voters(n node.Name) string { return c.subject("node", token(n), "voters") }

// Messages is the subject of messages to the processes of n.
func (c Cluster) Messages(n node.Name) string { return c.subject("node", token(n), "msg") }

// API returns the subject on which node n receives requests with this verb.
func (c Cluster) API(n node.Name, verb string) string {
	return c.subject("api", token(n), node.Token(verb))
}

// APIAs is like API, for a login with a role. The NATS servers let only the owner of the key publish
// on this subject. So the node knows who has sent a request.
func (c Cluster) APIAs(n node.Name, verb, key string) string { return c.API(n, verb) + "." + key }

// lastNode returns the node in the last token of a subject.
func lastNode(subject string) (node.Name, error) {
	name, err := node.Untoken(subject[strings.LastIndexByte(subject, '.')+1:])
	if err != nil {
		return "", err
	}
	return node.Parse(name)
}

// AppRights are the rights of an app in its own NATS account. The app may do everything there
// except publish to the subjects in Deny.
type AppRights struct {
	Deny  []string // subjects that the app's instances may not publish to
	Inbox string   // prefix of the subjects for replies
	Store string   // name of the stream, and of the bucket, that Deny protects
}

// AppRights returns the rights of an app's instances. No instance may change, empty or delete the
// app's store: an old instance could otherwise remove the protection that stops it from writing.
func (c Cluster) AppRights(app policy.App) AppRights {
	r := AppRights{
		Inbox: "_INBOX." + c.subject("app", node.Token(string(app))),
		Store: "regent_" + string(c) + "_app_" + strings.ReplaceAll(string(app), "@", "-"), // bucket names can't contain @
	}
	for _, stream := range []string{r.Store, "KV_" + r.Store} {
		for _, call := range []string{"UPDATE", "PURGE", "DELETE", "MSG.DELETE", "RESTORE", "PEER.REMOVE"} {
			r.Deny = append(r.Deny, "$JS.API.STREAM."+call+"."+stream)
		}
	}
	return r
}

// sentByStream reports whether a JetStream stream sent m. Nodes ignore such messages, because somebody
// with a stolen cookie could set up a stream that keeps publishing after the cookie is replaced.
// Messages between nodes have no header and no reply subject. Messages of a stream always have one of
// them.
func sentByStream(m *nats.Msg) bool { return m.Reply != "" || m.Size() != len(m.Subject)+len(m.Data) }

// Awaited reports whether the reply subject belongs to a waiting client, not to a stream.
func Awaited(reply string) bool { return reply != "" && !strings.HasPrefix(reply, "$JS.") }
