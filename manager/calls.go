package manager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Errors of the calls, named after those of OTP's application module. Test them with errors.Is. The
// comments show OTP's terms.
var (
	ErrNotLoaded             = errors.New("not loaded") // {not_loaded, App}: the node doesn't know the app
	ErrUndefined             = errors.New("app is neither registered nor has a command")
	ErrAlreadyStarted        = errors.New("already started")         // {already_started, App}
	ErrNotStarted            = errors.New("not started")             // {not_started, App}
	ErrNotRunningDistributed = errors.New("not running distributed") // {not_running_distributed, App}
	ErrAlreadyRunningLocally = errors.New("already running locally") // {already_running_locally, App}
	ErrStartFailed           = errors.New("start failed")            // {Node, Reason}
	ErrStopped               = errors.New("stopped meanwhile")       // a stop came after this call
	ErrOvertaken             = errors.New("overtaken")               // a later command replaced this one
	ErrBadType               = errors.New("bad restart type")        // {invalid_restart_type, Type}
	ErrBadDistribution       = errors.New("bad distribution spec")   // {bad_distribution_spec, Spec}
	ErrMismatch              = errors.New("distribution mismatch")   // {distribution_mismatch, App, Node}
	ErrInUse                 = errors.New("running")                 // {running, App}: stop it first
	ErrTooManyApps           = errors.New("too many apps")           // the specification does not fit into its record
	ErrVoters                = errors.New("specification differs")   // in the voters, which can't change while nodes run
	ErrClosing               = errors.New("the node stops")
	ErrBehind                = errors.New("applied, but not on all nodes")
	ErrGivenUp               = errors.New("given up") // there was no quorum in time
)

var refusals = map[machine.RefusalKind]error{
	machine.RefuseNotLoaded:      ErrNotLoaded,
	machine.RefuseUndefined:      ErrUndefined,
	machine.RefuseAlreadyStarted: ErrAlreadyStarted,
	machine.RefuseNotStarted:     ErrNotStarted,
	machine.RefuseNotRunning:     ErrNotRunningDistributed,
	machine.RefuseRunsHere:       ErrAlreadyRunningLocally,
	machine.RefuseFailed:         ErrStartFailed,
	machine.RefuseStopped:        ErrStopped,
	machine.RefuseOvertaken:      ErrOvertaken,
	machine.RefuseBadType:        ErrBadType,
	machine.RefuseClosing:        ErrClosing,
	machine.RefuseBehind:         ErrBehind,
	machine.RefuseGivenUp:        ErrGivenUp,
	machine.RefuseInUse:          ErrInUse,
	machine.RefuseMismatch:       ErrMismatch,
	machine.RefuseTooMany:        ErrTooManyApps,
	machine.RefuseVoters:         ErrVoters,
	machine.RefuseNoVerb:         ErrOptions,
}

// refused lets errors.Is find both this package's error and the protocol's refusal.
type refused struct{ *machine.Refusal }

func (r refused) Error() string {
	if r.Reason == "" {
		return refusals[r.Kind].Error()
	}
	return refusals[r.Kind].Error() + ": " + r.Reason
}

func (r refused) Unwrap() []error { return []error{refusals[r.Kind], r.Refusal} }

// StartApp starts an app on this node (OTP: application:start/2). From then on, this node may run
// the app. StartApp returns when the app runs, here or on another node. If a better node is up but
// the app was not started there, StartApp waits without limit. If ctx ends after the start is in
// the records, the start continues. An empty t means the app's configured type.
//
// Errors: ErrNotLoaded, ErrUndefined, ErrAlreadyStarted, ErrStartFailed with node and reason,
// ErrStopped, ErrClosing, ErrNotRunning, the cause of ctx.
func (n *Node) StartApp(ctx context.Context, a policy.App, t RestartType) error {
	return n.Call(ctx, machine.Command{Verb: machine.VerbStart, App: a, Type: t})
}

// StopApp stops an app on this node (OTP: application:stop/1). If the app runs here, no other node
// starts it. If it runs on another node, it runs on there, and this node can't take it over until it is started here again. StopApp
// returns when the app has ended here.
//
// Errors: ErrNotLoaded, ErrNotStarted, ErrOvertaken by a start, ErrClosing, ErrNotRunning, the
// cause of ctx.
func (n *Node) StopApp(ctx context.Context, a policy.App) error {
	return n.Call(ctx, machine.Command{Verb: machine.VerbStop, App: a})
}

// StopEverywhere stops an app for the whole cluster, wherever it runs. The other nodes keep taking
// part: a later start on one of them runs the app again. The errors are those of StopApp without
// ErrNotStarted.
func (n *Node) StopEverywhere(ctx context.Context, a policy.App) error {
	return n.Call(ctx, machine.Command{Verb: machine.VerbStop, App: a, All: true})
}

// Takeover moves an app to this node, whatever the priority (OTP: application:takeover/2). The app
// must be started here and run on another node. Takeover returns when the app runs here.
//
// Errors: ErrNotLoaded, ErrNotRunningDistributed, ErrAlreadyRunningLocally, ErrStartFailed,
// ErrStopped, ErrOvertaken, ErrClosing, ErrNotRunning, the cause of ctx.
func (n *Node) Takeover(ctx context.Context, a policy.App, t RestartType) error {
	return n.Call(ctx, machine.Command{Verb: machine.VerbTakeover, App: a, Type: t})
}

// Permit says whether this node may run an app (OTP: application:permit/2). If you withdraw the
// permission, the app moves to the next node. If you give it, the app may move here. As in OTP, a
// restart of the node forgets the permission; PermitPersist keeps it.
//
// Errors: ErrNotLoaded, ErrClosing, ErrNotRunning, the cause of ctx.
func (n *Node) Permit(ctx context.Context, a policy.App, permitted bool) error {
	return n.Call(ctx, machine.Command{Verb: machine.VerbPermit, App: a, Permitted: permitted})
}

// PermitPersist is like Permit, but survives restarts of this node: the permission is kept in the
// bucket (permit.APP) and in the data directory, and replaces the one in the configuration.
// PermitPersist returns when the permission is stored and in effect. This needs a quorum. The
// errors are those of Permit.
func (n *Node) PermitPersist(ctx context.Context, a policy.App, permitted bool) error {
	return n.Call(ctx, machine.Command{Verb: machine.VerbPermit, App: a, Permitted: permitted, Persist: true})
}

// EnsureStarted is like StartApp, but returns no error if the app is started already (OTP:
// application:ensure_started/2).
func (n *Node) EnsureStarted(ctx context.Context, a policy.App, t RestartType) error {
	if err := n.StartApp(ctx, a, t); !errors.Is(err, ErrAlreadyStarted) {
		return err
	}
	return nil
}

// EnsureAllStarted starts an app unless it is started already, and returns the apps that it
// started: this one, or none (OTP: application:ensure_all_started/2). Apps have no dependencies
// here. The errors are those of StartApp without ErrAlreadyStarted.
func (n *Node) EnsureAllStarted(ctx context.Context, a policy.App, t RestartType) ([]policy.App, error) {
	switch err := n.StartApp(ctx, a, t); {
	case err == nil:
		return []policy.App{a}, nil
	case errors.Is(err, ErrAlreadyStarted):
		return nil, nil
	default:
		return nil, err
	}
}

// Load checks that this node knows an app (OTP: application:load/1): the app is configured, written
// in Go, or loaded at run time (B-26). You don't have to call it before StartApp. The error is
// ErrNotLoaded, or one of those of Call.
func (n *Node) Load(ctx context.Context, a policy.App) error {
	return n.Call(ctx, machine.Command{Verb: machine.VerbLoad, App: a})
}

// Distribution says where an app may run (OTP: {App, Timeout, [Node | {Node, ...}]} of kernel's
// distributed).
type Distribution struct {
	Timeout time.Duration // before a failover; as in OTP, it can't be infinite
	Nodes   [][]node.Name // in order of priority; the nodes of one group are equals (a tuple)
}

// LoadDistributed sets at run time where an app may run (OTP: application:load/2). This replaces
// what the configuration says. Unlike in OTP, it holds for the whole cluster until the next change.
// LoadDistributed returns when all nodes that are up use it; other nodes use it when they return.
// No running app moves because of it.
//
// Errors: ErrBadDistribution; ErrMismatch if the app is started with another distribution; ErrInUse
// if the app runs as a local app; ErrTooManyApps if all loaded apps together need more than 128
// KiB; and those of Call.
func (n *Node) LoadDistributed(ctx context.Context, a policy.App, d Distribution) error {
	if d.Timeout < 0 {
		return fmt.Errorf("%w: %s: negative timeout", ErrBadDistribution, a)
	}
	s := n.opts.Config.Distribute(a, policy.Timeout(d.Timeout), d.Nodes)
	if err := s.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrBadDistribution, err)
	}
	return n.Call(ctx, machine.Command{Verb: machine.VerbLoad, App: a, Spec: &s, Detail: "loaded: " + s.Term()})
}

// Call gives a command to the node and waits for its answer. It is for programs that receive
// commands from elsewhere, as cmd/regent does. The errors are those of the other calls.
func (n *Node) Call(ctx context.Context, c machine.Command) error {
	p := n.running()
	if p == nil {
		return ErrNotRunning
	}
	err := p.agent.Call(ctx, c)
	if refusal, ok := errors.AsType[*machine.Refusal](err); ok {
		return refused{refusal}
	}
	if errors.Is(err, agent.ErrEnded) {
		return ErrNotRunning
	}
	return err
}

// View returns what this node knows, without asking the store or other nodes. Status has the same
// in a form for people and other programs. A View is at most about 20 ms old, and never older than
// the answer to a call. Don't change it.
func (n *Node) View() *machine.Status {
	if p := n.running(); p != nil {
		return p.agent.Status()
	}
	return &machine.Status{Node: n.plan.self}
}

// Note adds an event to the history of the cluster.
func (n *Node) Note(e audit.Event) {
	if p := n.running(); p != nil {
		p.agent.Note(e)
	}
}

// WhichApplications lists the apps that run on this node, sorted by name (OTP:
// application:which_applications/0). A distributed app is listed only on the node where it runs
// . The list is empty before the node is connected. It includes the effect of this node's own
// calls at once, and other changes after about 20 ms.
func (n *Node) WhichApplications() []policy.App {
	for _, s := range n.View().Nodes {
		if s.Name == n.plan.self {
			return s.Running
		}
	}
	return nil
}

// LoadedApplications lists the apps that this node knows, sorted by name (OTP:
// application:loaded_applications/0): configured, written in Go, or loaded at run time (B-26).
func (n *Node) LoadedApplications() []policy.App {
	var out []policy.App
	for _, a := range n.View().Apps {
		out = append(out, a.Name)
	}
	return out
}

// GetEnv returns a parameter from the app's own section of the configuration, as JSON (OTP:
// application:get_env/2).
func (n *Node) GetEnv(a policy.App, key string) (value json.RawMessage, ok bool) {
	values, _ := n.opts.Config.Section(string(a))
	for _, v := range values {
		if v.Key == key {
			return json.RawMessage(v.JSON), true
		}
	}
	return nil, false
}
