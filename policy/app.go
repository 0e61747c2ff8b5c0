package policy

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/policy/node"
)

// App is the name of an application, as an Erlang atom or a YAML key: [A-Za-z][A-Za-z0-9_@-]*, at
// most 128 bytes.
type App string

// ErrApp is wrapped by every error of ParseApp.
var ErrApp = errors.New("invalid app name")

// ParseApp checks s against the grammar of App.
func ParseApp(s string) (App, error) {
	switch {
	case s == "":
		return "", fmt.Errorf("%w: empty", ErrApp)
	case len(s) > 128:
		return "", fmt.Errorf("%w %q: longer than 128 bytes", ErrApp, s[:20]+"…")
	case !letter(s[0]):
		return "", fmt.Errorf("%w %q: must begin with a letter", ErrApp, s)
	}
	for _, c := range s {
		if c > 'z' || !letter(byte(c)) && (c < '0' || c > '9') && c != '_' && c != '@' && c != '-' {
			return "", fmt.Errorf("%w %q: %q is not allowed (letters, digits, _, @ and - are)", ErrApp, s, c)
		}
	}
	return App(s), nil
}

func letter(c byte) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }

// Timeout is how long the other nodes wait before a failover, from the moment at which they suspect
// the owner (OTP: the second element of an entry of the kernel parameter distributed).
type Timeout time.Duration

// Infinite means that there is never a failover (OTP: infinity).
const Infinite Timeout = -1

func (t Timeout) String() string {
	if t == Infinite {
		return "infinity"
	}
	return time.Duration(t).String()
}

// TakeoverMode says how an app moves between two nodes that are both up.
type TakeoverMode string

// The takeover modes of an app.
const (
	Exclusive TakeoverMode = "exclusive" // the old instance stops, then the new one starts (default)
	Never     TakeoverMode = "never"     // no automatic takeover; a command still moves the app, as with exclusive
)

// Rules selects the defaults for settings that the configuration leaves out: those of Erlang/OTP or
// those of regent. All nodes of a cluster use the same Rules.
type Rules string

// The possible Rules.
const (
	ErlangRules Rules = "erlang"
	RegentRules Rules = "regent"
)

// CrashLoop says what happens when an app has ended abnormally more often than its node may restart
// it.
type CrashLoop string

// The possible values of CrashLoop.
const (
	CrashStop     CrashLoop = "stop"      // the app is stopped in the whole cluster
	CrashNextNode CrashLoop = "next_node" // the next node of the app's list tries
)

// RestartType says what happens to the node when the app ends (OTP: application:start/2).
type RestartType string

// The restart types of OTP.
const (
	Temporary RestartType = "temporary" // the node only reports it
	Transient RestartType = "transient" // the node exits if the app ended abnormally
	Permanent RestartType = "permanent" // the node exits
)

// ParseRestartType accepts the three names of OTP.
func ParseRestartType(s string) (RestartType, error) {
	switch t := RestartType(s); t {
	case Temporary, Transient, Permanent:
		return t, nil
	}
	return "", fmt.Errorf("invalid restart type %q: expected permanent, transient or temporary", s)
}

// StartKind tells an app why it is started (OTP: the first argument of Module:start/2).
type StartKind string

// The start kinds of OTP.
const (
	StartNormal   StartKind = "normal"
	StartFailover StartKind = "failover"
	StartTakeover StartKind = "takeover"
)

// Phase is one start phase of an app (OTP: the key start_phases).
type Phase struct {
	Name string `json:"name"`
	Args string `json:"args,omitempty"` // JSON, passed to the app unchanged; may be empty
	Of   App    `json:"of,omitempty"`   // the included app that has this phase (OTP: included_applications); empty: the app itself
}

// String returns the name of the phase. The name of an included app comes before it: "app:phase".
func (p Phase) String() string {
	if p.Of == "" {
		return p.Name
	}
	return string(p.Of) + ":" + p.Name
}

// Spec is the specification of one distributed app; all nodes must have the same one. It is OTP's
// {App, Timeout, [Node | {Node, ...}]}, and the settings of the app that influence where it runs.
type Spec struct {
	App         App
	Timeout     Timeout
	Groups      [][]node.Name // in order of priority; the nodes of one group have the same priority (OTP: a tuple)
	Takeover    TakeoverMode
	FullStart   bool // tell the app about a failover even if it has no start phases
	StartPhases []Phase
	OnCrashLoop CrashLoop
	Rules       Rules // the same in all specs of a cluster
	Changes     int   // how often the spec was changed while nodes ran; not set in files
	Extra       Extra // unknown fields of the stored spec
}

// Nodes lists the nodes of the spec in order of priority. Nodes of the same priority keep the order
// in which they were written.
func (s *Spec) Nodes() []node.Name { return slices.Concat(s.Groups...) }

// Priority returns the index of n's group; 0 is the best. ok is false if n is not in the list. Such
// a node never runs the app: a start there only waits (as in OTP).
func (s *Spec) Priority(n node.Name) (group int, ok bool) {
	for i, g := range s.Groups {
		if slices.Contains(g, n) {
			return i, true
		}
	}
	return len(s.Groups), false
}

// Better reports whether a has a higher priority than b. A node in the list is better than one
// outside it. Nodes of one group are equal, so an app does not move between them (as in OTP).
func (s *Spec) Better(a, b node.Name) bool {
	pa, _ := s.Priority(a)
	pb, _ := s.Priority(b)
	return pa < pb
}

// Canonical returns a text that is equal for equal specs. The order of the groups matters, the
// order inside a group does not.
func (s *Spec) Canonical() string {
	var b strings.Builder
	fmt.Fprintf(&b, "{%s,%s,[", s.App, s.Timeout)
	for i, g := range s.Groups {
		if i > 0 {
			b.WriteByte(',')
		}
		names := slices.Sorted(slices.Values(g))
		if len(names) == 1 {
			b.WriteString(string(names[0]))
			continue
		}
		b.WriteByte('{')
		for j, n := range names {
			if j > 0 {
				b.WriteByte(',')
			}
			b.WriteString(string(n))
		}
		b.WriteByte('}')
	}
	fmt.Fprintf(&b, "],%s,full=%t,phases=[", s.Takeover, s.FullStart)
	for i, p := range s.StartPhases {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "{%s,%s", p.Name, p.Args)
		if p.Of != "" {
			fmt.Fprintf(&b, ",of %s", p.Of)
		}
		b.WriteByte('}')
	}
	fmt.Fprintf(&b, "],%s,rules=%s}", s.OnCrashLoop, s.Rules)
	return b.String()
}

// Term returns the spec as an entry of Erlang's parameter distributed (OTP: kernel_app(6)).
func (s *Spec) Term() string {
	groups := make([]string, 0, len(s.Groups))
	for _, g := range s.Groups {
		names := make([]string, 0, len(g))
		for _, n := range slices.Sorted(slices.Values(g)) {
			names = append(names, string(n))
		}
		text := strings.Join(names, ",")
		if len(g) > 1 {
			text = "{" + text + "}"
		}
		groups = append(groups, text)
	}
	timeout := "infinity"
	if s.Timeout != Infinite {
		timeout = strconv.FormatInt(time.Duration(s.Timeout).Milliseconds(), 10)
	}
	return fmt.Sprintf("{%s,%s,[%s]}", s.App, timeout, strings.Join(groups, ","))
}

// Version identifies this specification of the app. After a change and a change back, the version
// differs from the first one, because Changes counts both.
func (s *Spec) Version() string {
	text := s.Canonical()
	if s.Changes > 0 {
		text += fmt.Sprint(s.Changes)
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// Digest returns a hash of everything that nodes must agree on: the cluster's name, its voters and
// all specs. specs must be sorted by app.
func Digest(cluster string, voters []node.Name, specs []Spec) string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster %s\nvoters %v\n", cluster, slices.Compact(slices.Sorted(slices.Values(voters))))
	for i := range specs {
		b.WriteString(specs[i].Canonical() + "\n")
	}
	sum := sha256.Sum256([]byte(b.String()))
	return hex.EncodeToString(sum[:16])
}
