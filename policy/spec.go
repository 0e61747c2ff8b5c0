package policy

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/node"
)

// Spec is the specification of one distributed app; all nodes must have the same one. It is OTP's
// {App, Timeout, [Node | {Node, ...}]}, and the settings of the app that influence where it runs.
type Spec struct {
	App         App           `json:"app"`
	Timeout     Timeout       `json:"timeout_ms"`
	Groups      [][]node.Name `json:"nodes"` // best first; the nodes of one group have the same priority
	Takeover    TakeoverMode  `json:"takeover,omitempty"`
	FullStart   bool          `json:"full_start,omitempty"` // tell the app about a failover even if it has no start phases
	StartPhases []Phase       `json:"start_phases,omitempty"`
	OnCrashLoop CrashLoop     `json:"on_crash_loop,omitempty"`
	Failback    Failback      `json:"failback,omitzero"`
	Rules       Rules         `json:"rules,omitempty"`
	Together    []App         `json:"together,omitempty"` // the apps that must run on the same node, including this one, in start order
	Schedule    Schedule      `json:"schedule,omitzero"`
	Changes     int           `json:"changes,omitempty"` // how often the spec was changed while nodes ran
	Extra       Extra         `json:"-"`
}

// TogetherMax is the largest length of Spec.Together.
const TogetherMax = 16

// Timeout is the failover timeout: how long the other nodes wait after they begin to suspect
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
	CrashEndNode  CrashLoop = "end_node"  // the node exits, as with a permanent app in OTP
)

// CrashLoopChanged reports whether OnCrashLoop differs from the default of the rules.
func (s *Spec) CrashLoopChanged() bool {
	return s.Rules == ErlangRules && s.OnCrashLoop != CrashStop || s.Rules == RegentRules && s.OnCrashLoop != CrashNextNode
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

// Better reports whether node a has a higher priority than node b. A node in the list is better than one
// outside it. Nodes of one group are equal, so an app does not move between them (as in OTP).
func (s *Spec) Better(a, b node.Name) bool {
	pa, _ := s.Priority(a)
	pb, _ := s.Priority(b)
	return pa < pb
}

// NodesTerm returns the list of nodes as Erlang writes it, with each group sorted.
func (s *Spec) NodesTerm() string {
	var groups []string
	for _, g := range s.Groups {
		var names []string
		for _, n := range slices.Sorted(slices.Values(g)) {
			names = append(names, string(n))
		}
		text := strings.Join(names, ",")
		if len(g) != 1 {
			text = "{" + text + "}"
		}
		groups = append(groups, text)
	}
	return "[" + strings.Join(groups, ",") + "]"
}

// Term returns the spec as an entry of Erlang's parameter distributed (OTP: kernel_app(6)).
func (s *Spec) Term() string {
	timeout := "infinity"
	if s.Timeout != Infinite {
		timeout = fmt.Sprint(time.Duration(s.Timeout).Milliseconds())
	}
	return fmt.Sprintf("{%s,%s,%s}", s.App, timeout, s.NodesTerm())
}

// Canonical returns a text that is equal for equal specs. Nodes of different versions compare its
// hash, so the text must never change.
func (s *Spec) Canonical() string {
	var phases []string
	for _, p := range s.StartPhases {
		text := p.Name + "," + p.Args
		if p.Of != "" {
			text += ",of " + string(p.Of)
		}
		phases = append(phases, "{"+text+"}")
	}
	optional := ""
	if len(s.Together) > 0 {
		optional = fmt.Sprint(",together=", s.Together)
	}
	if s.Failback != (Failback{}) {
		optional += ",failback=" + s.Failback.String()
	}
	if s.Schedule.IsSet() {
		optional += ",schedule=" + s.Schedule.String()
	}
	return fmt.Sprintf("{%s,%s,%s,%s,full=%t,phases=[%s],%s,rules=%s%s}",
		s.App, s.Timeout, s.NodesTerm(), s.Takeover, s.FullStart, strings.Join(phases, ","), s.OnCrashLoop, s.Rules, optional)
}

// Version returns a hash that identifies this specification of the app. The hash includes the counter
// Changes, so undoing a change does not bring the old version back.
func (s *Spec) Version() string {
	text := s.Canonical()
	if s.Changes > 0 {
		text += fmt.Sprint(s.Changes)
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// ErrSpec is wrapped by every error about an invalid specification (OTP: bad_distribution_spec).
var ErrSpec = errors.New("bad distribution spec")

// NewSpec returns a checked spec with regent's defaults (OTP: the argument of application:load/2).
func NewSpec(app App, timeout Timeout, groups [][]node.Name) (Spec, error) {
	s := Spec{App: app, Timeout: timeout, Groups: groups}
	s.setDefaults()
	return s, s.Check()
}

func (s *Spec) setDefaults() {
	s.Takeover = cmp.Or(s.Takeover, Exclusive)
	s.OnCrashLoop = cmp.Or(s.OnCrashLoop, CrashNextNode)
	s.Rules = cmp.Or(s.Rules, RegentRules)
}

// Check returns an error if s is invalid.
func (s *Spec) Check() error {
	switch {
	case s.Takeover != Exclusive && s.Takeover != Never:
		return fmt.Errorf("%w: %s: takeover %q", ErrSpec, s.App, s.Takeover)
	case s.OnCrashLoop != CrashStop && s.OnCrashLoop != CrashNextNode && s.OnCrashLoop != CrashEndNode:
		return fmt.Errorf("%w: %s: on_crash_loop %q", ErrSpec, s.App, s.OnCrashLoop)
	case s.Rules != ErlangRules && s.Rules != RegentRules:
		return fmt.Errorf("%w: %s: rules %q", ErrSpec, s.App, s.Rules)
	case s.Failback.Check() != nil:
		return fmt.Errorf("%w: %s: %w", ErrSpec, s.App, s.Failback.Check())
	}
	if err := s.Schedule.check(); err != nil {
		return fmt.Errorf("%w: %s: schedule: %w", ErrSpec, s.App, err)
	}
	for _, p := range s.StartPhases {
		if p.Name == "" || strings.ContainsRune(p.Name, 0) || p.Args != "" && !json.Valid([]byte(p.Args)) {
			return fmt.Errorf("%w: %s: a start phase needs a name without zero bytes, and its arguments must be JSON", ErrSpec, s.App)
		}
	}
	return s.checkShape()
}

// checkShape checks everything except the values of takeover, on_crash_loop and rules.
func (s *Spec) checkShape() error {
	if _, err := ParseApp(string(s.App)); err != nil {
		return fmt.Errorf("%w: %w", ErrSpec, err)
	}
	if s.Timeout < 0 && s.Timeout != Infinite {
		return fmt.Errorf("%w: %s: negative timeout", ErrSpec, s.App)
	}
	for _, p := range s.StartPhases {
		if _, err := ParseApp(string(p.Of)); p.Of != "" && err != nil {
			return fmt.Errorf("%w: %s: start phase %s: %w", ErrSpec, s.App, p.Name, err)
		}
	}
	for i, member := range s.Together {
		if _, err := ParseApp(string(member)); err != nil || i >= TogetherMax || slices.Index(s.Together, member) < i || !slices.Contains(s.Together, s.App) {
			return fmt.Errorf("%w: %s: together must name the app itself, and at most %d different apps", ErrSpec, s.App, TogetherMax)
		}
	}
	names := s.Nodes()
	if len(names) == 0 || slices.ContainsFunc(s.Groups, func(g []node.Name) bool { return len(g) == 0 }) {
		return fmt.Errorf("%w: %s: an empty list of nodes", ErrSpec, s.App)
	}
	seen := map[node.Name]bool{}
	for _, n := range names {
		if _, err := node.Parse(string(n)); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrSpec, s.App, err)
		}
		switch {
		case seen[n]:
			return fmt.Errorf("%w: %s: %s is repeated", ErrSpec, s.App, n)
		case n.Long() != names[0].Long():
			return fmt.Errorf("%w: %s: the list mixes short and long node names", ErrSpec, s.App)
		}
		seen[n] = true
	}
	return nil
}
