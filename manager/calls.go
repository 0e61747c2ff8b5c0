package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

// Errors of the calls. Test them with errors.Is. Most have the name of an error of OTP's application
// module. Every call can also fail with ErrNotRunning, or with the cause of its context.
var (
	ErrNotLoaded             error = machine.RefuseNotLoaded      // the node does not know the app
	ErrUndefined             error = machine.RefuseUndefined      // the app has no command and is not registered
	ErrAlreadyStarted        error = machine.RefuseAlreadyStarted // from StartApp: the app is started on this node
	ErrNotStarted            error = machine.RefuseNotStarted     // from StopApp: the app is not started on this node
	ErrNotRunningDistributed error = machine.RefuseNotRunning     // from Takeover: the app runs nowhere, or can't run here
	ErrAlreadyRunningLocally error = machine.RefuseRunsHere       // from Takeover
	ErrUnfit                 error = machine.RefuseUnfit          // from Takeover: the start would fail here, so the app stays where it is
	ErrLosesData             error = machine.RefuseLosesData      // the app would start on an incomplete copy of its data
	ErrStartFailed           error = machine.RefuseFailed         // the message names the node and the reason
	ErrStopped               error = machine.RefuseStopped        // the app is stopped in the cluster, or was stopped while this call waited
	ErrOvertaken             error = machine.RefuseOvertaken      // a later command replaced this one
	ErrBadType               error = machine.RefuseBadType        // there is no such restart type
	ErrMismatch              error = machine.RefuseMismatch       // the app is started with another distribution
	ErrBlocked               error = machine.RefuseBlocked        // the app's cleanup has failed on this node: reset the app
	ErrInUse                 error = machine.RefuseInUse          // stop the app first
	ErrTooManyApps           error = machine.RefuseTooMany        // the specification does not fit into its record
	ErrVoters                error = machine.RefuseVoters         // the key servers names other voters than the cluster has
	ErrClosing               error = machine.RefuseClosing        // the node is stopping
	ErrBehind                error = machine.RefuseBehind         // a node has not read the new specification within 25 s
	ErrGivenUp               error = machine.RefuseGivenUp        // no quorum for 25 s; the change may still happen, so check Status before you retry

	ErrBadDistribution = errors.New("bad distribution spec") // from LoadDistributed
)

// StartApp starts an app on this node (OTP: application:start/2). From then on, this node may run
// the app. StartApp returns when the app runs, here or on another node. If a better node is up but
// the app was not started there, StartApp waits without limit. If ctx ends after the start is in
// the records, the start continues. An empty RestartType means the app's configured type.
func (n *Node) StartApp(ctx context.Context, a policy.App, t RestartType) error {
	return n.Unstable().Call(ctx, machine.Command{Verb: machine.VerbStart, App: a, Type: t})
}

// StopApp stops an app on this node (OTP: application:stop/1). If the app runs here, StopApp waits
// until it has ended, and no other node takes over. If the app runs elsewhere, it keeps running,
// and this node is no longer a standby.
func (n *Node) StopApp(ctx context.Context, a policy.App) error {
	return n.Unstable().Call(ctx, machine.Command{Verb: machine.VerbStop, App: a})
}

// Takeover moves an app to this node, whatever the priority (OTP: application:takeover/2). The app
// must be started here and run on another node. Takeover returns when the app runs here.
func (n *Node) Takeover(ctx context.Context, a policy.App, t RestartType) error {
	return n.Unstable().Call(ctx, machine.Command{Verb: machine.VerbTakeover, App: a, Type: t})
}

// Permit says whether this node may run an app (OTP: application:permit/2). If you withdraw the
// permission, the app moves to the next node. If you give it, the app may move here. As in OTP, a
// restart of the node forgets the permission.
func (n *Node) Permit(ctx context.Context, a policy.App, permitted bool) error {
	return n.Unstable().Call(ctx, machine.Command{Verb: machine.VerbPermit, App: a, Permitted: permitted})
}

// ensureStarted is like StartApp, but returns no error if the app is started already (OTP:
// application:ensure_started/2).
func (n *Node) ensureStarted(ctx context.Context, a policy.App, t RestartType) error {
	if err := n.StartApp(ctx, a, t); !errors.Is(err, ErrAlreadyStarted) {
		return err
	}
	return nil
}

// EnsureAllStarted is like StartApp, but accepts an app that is started already (OTP:
// application:ensure_all_started/2). It first starts the app's dependencies, which the configuration
// lists under "after". It returns the apps that it has started.
func (n *Node) EnsureAllStarted(ctx context.Context, a policy.App, t RestartType) (started []policy.App, _ error) {
	for _, app := range n.Unstable().View().StartOrder(a) {
		if err := n.StartApp(ctx, app, t); err == nil {
			started = append(started, app)
		} else if !errors.Is(err, ErrAlreadyStarted) {
			return started, err
		}
	}
	return started, nil
}

// Load returns ErrNotLoaded if this node does not know an app (OTP: application:load/1). You don't
// have to call it before StartApp.
func (n *Node) Load(ctx context.Context, a policy.App) error {
	return n.Unstable().Call(ctx, machine.Command{Verb: machine.VerbLoad, App: a})
}

// Distribution says where an app may run (OTP: {App, Timeout, [Node | {Node, ...}]} of kernel's
// distributed).
type Distribution struct {
	Timeout time.Duration // the failover timeout; as in OTP, it can't be infinite
	Nodes   [][]node.Name // in order of priority; the nodes of one group are equals (a tuple)
}

// LoadDistributed sets where an app may run, and overrides the configuration (OTP:
// application:load/2). Unlike in OTP, the setting applies to the whole cluster. The call returns when
// all nodes that are up have the setting. No running app moves. The settings of all apps loaded this
// way must fit into 128 KiB.
func (n *Node) LoadDistributed(ctx context.Context, a policy.App, d Distribution) error {
	if d.Timeout < 0 {
		return fmt.Errorf("%w: %s: negative timeout", ErrBadDistribution, a)
	}
	s := n.agent.Config().Distribute(a, policy.Timeout(d.Timeout), d.Nodes)
	if err := s.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrBadDistribution, err)
	}
	return n.Unstable().Call(ctx, machine.Command{Verb: machine.VerbLoad, App: a, Spec: &s, Detail: "loaded: " + s.Term()})
}

// WhichApplications lists the apps that run on this node, sorted by name (OTP:
// application:which_applications/0). The list is about 20 ms old, and shows the effect of every call that has returned.
func (n *Node) WhichApplications() []policy.App {
	for _, s := range n.Unstable().View().Nodes {
		if s.Name == n.Name() {
			return s.Running
		}
	}
	return nil
}

// GetEnv returns a parameter from the app's own section of the configuration, as JSON (OTP:
// application:get_env/2).
func (n *Node) GetEnv(a policy.App, key string) (value json.RawMessage, ok bool) {
	if text, ok := n.agent.Config().Env[string(a)][key]; ok {
		return json.RawMessage(text), true
	}
	return nil, false
}

// Status returns the cluster as this node sees it, with the state of the store. The only possible
// error is ErrNotRunning.
func (n *Node) Status(ctx context.Context) (status.Document, error) {
	if !n.running.Load() {
		return status.Document{}, ErrNotRunning
	}
	return n.reporter.status(ctx), nil
}

// Processes returns this node's proc.System, which runs Erlang-like processes. The result is nil until
// Connected is closed. Calls to the proc.System fail after Run has returned.
//
// Don't use it to start the processes of an app: they would run on beside the next instance. Use Start.Processes.
func (n *Node) Processes() *proc.System {
	select {
	case <-n.connected:
		return n.procs.System
	default:
		return nil
	}
}

// NodeOf returns the node that has started an app. It returns nil if s does not come from a node.
func NodeOf(s Start) *Node {
	n, _ := s.Owner.(*Node)
	return n
}

// Applied is the result of ApplyConfig: the nodes that are up, and a text for each change.
type Applied = service.ConfigReply

// ApplyConfig makes the distributed apps of a configuration the specification of the whole cluster
// (OTP: a changed kernel parameter distributed). It returns when every node that is up uses the new
// specification. ApplyConfig moves no running app. The new lists of nodes apply to the next start,
// failover or command, and when a better node returns. Afterwards, a node that starts with another
// specification uses the applied one, and warns. Under Erlang's rules it exits with code 6.
//
// Errors: ErrVoters if c lists other voters under servers, ErrInUse if an app that is started would no longer be
// distributed, ErrOvertaken, ErrConfig, ErrBehind and ErrGivenUp.
func (n *Node) ApplyConfig(ctx context.Context, c *Config) (Applied, error) {
	var listed []node.Name
	if len(c.Servers) > 0 {
		listed, _ = c.Voters(n.Name()) // LoadConfig has checked the list
	}
	return n.apply(ctx, listed, c.Specs)
}

// apply changes the specification. listed are the voters under the key "servers".
func (n *Node) apply(ctx context.Context, listed []node.Name, specs []policy.Spec) (Applied, error) {
	if len(specs) == 0 {
		return Applied{}, fmt.Errorf("%w: no app is distributed", ErrConfig)
	}
	return n.applySpecs(ctx, listed, specs)
}

// applySpecs also accepts an empty specification.
func (n *Node) applySpecs(ctx context.Context, listed []node.Name, specs []policy.Spec) (Applied, error) {
	if err := unstable.CheckSpecs(specs); err != nil {
		return Applied{}, err
	}
	if !n.running.Load() {
		return Applied{}, ErrNotRunning
	}
	stored := n.store.Specification(ctx)
	if stored == nil { // for example, the store is electing a leader
		stored = &policy.SpecRecord{Voters: n.plan.spec.Voters, Specs: n.Unstable().View().Specs}
	}
	if now := n.roster.Get().Target(); !n.plan.external && len(listed) > 0 && !slices.Equal(listed, now) && !slices.Equal(listed, stored.Voters) {
		return Applied{}, &machine.Refusal{Kind: machine.RefuseVoters, Reason: fmt.Sprintf(
			"the running nodes have the voters %v, but the new configuration has %v. Write the present voters into servers, and try again. "+
				"Only if the voters should change, run first: %s", now, listed, voters.Command(listed))}
	}
	for _, s := range specs {
		if conflict := n.store.SingletonConflict(s.App); conflict != "" {
			return Applied{}, &machine.Refusal{Kind: machine.RefuseInUse, Reason: conflict}
		}
	}
	rec := &policy.SpecRecord{Digest: policy.Digest(n.opts.Cluster, stored.Voters, specs), Voters: stored.Voters, Specs: specs}
	done := Applied{Changed: []string{}}
	for _, d := range config.CompareSpecs(stored.Specs, specs) {
		done.Changed = append(done.Changed, d.Change())
	}
	detail := "applied: " + cmp.Or(strings.Join(done.Changed, "; "), "no change")
	if err := n.Unstable().Call(ctx, machine.Command{Verb: machine.VerbConfig, Apply: rec, Detail: detail}); err != nil {
		return Applied{}, err
	}
	n.jobs.Forget(ctx, stored.Specs, specs)
	for _, s := range n.Unstable().View().Nodes {
		if s.State == status.NodeUp {
			done.Nodes = append(done.Nodes, s.Name)
		}
	}
	return done, nil
}

func orNotRunning(err error) error {
	if errors.Is(err, agent.ErrEnded) {
		return ErrNotRunning
	}
	return err
}

// describeSpecDiff says how the cluster's specification differs from this node's.
func describeSpecDiff(theirs, ours *policy.SpecRecord) string {
	var texts []string
	for _, d := range config.CompareSpecs(theirs.Specs, ours.Specs) {
		texts = append(texts, fmt.Sprintf("%s (first the cluster's value, then this node's)", d))
	}
	if len(texts) == 0 {
		return ""
	}
	return ": " + strings.Join(texts, "; ")
}

// SetCookie lets this node exchange messages with a node of another cluster (OTP:
// erlang:set_cookie/2). It makes a separate connection with the cookie of that cluster. The other node
// needs no setting. Apps never move between the clusters. In groups and node lists, the other cluster
// sees only this node. A second call for the same node replaces the first.
func (n *Node) SetCookie(ctx context.Context, f Foreign) error {
	if !n.running.Load() {
		return ErrNotRunning
	}
	f.Cluster = cmp.Or(f.Cluster, n.opts.Cluster)
	login, err := f.access(n.Name())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrForeign, err)
	}
	conn, err := bus.Dial(ctx, login, bus.Options{Name: n.opts.Name + " (foreign)", Logger: n.log})
	if err != nil {
		return err
	}
	if err = f.addRoute(ctx, n.procs.router, conn, n.Name()); err != nil {
		conn.Close()
	}
	return err
}
