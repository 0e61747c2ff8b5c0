// Package agent (not for users) runs the protocol (policy/machine).
//
// One goroutine, the loop, owns the state machine. All decisions are made in Step:
//
//	inbox ─▶ Step(now, input) ─▶ perform ─▶ store, bus, runners, disk
//	  ▲                                        │
//	  └──────────── results as inputs ─────────┘
//
// The loop must kill the apps in time when the lease ends. So it never waits for the network, the
// disk, the log or a reader of the status.
package agent

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Options describe an Agent. All fields are required.
type Options struct {
	Self    node.Name
	ID      policy.Nonce // new at each start of the node
	Config  *config.Config
	Clock   Clock
	ClockID string // two processes have the same ClockID if they read the same clock
	Metrics Metrics
	Logger  *slog.Logger
}

// Clock is the time of this host.
type Clock interface {
	// Now keeps advancing while the host is suspended, and never goes back. No time service changes its speed.
	Now() machine.Instant
	// Wall is the wall clock in Unix milliseconds. It shows how long a virtual machine was paused.
	Wall() int64
}

// Metrics counts events and writes. Its methods are called from any goroutine and must not block.
type Metrics interface {
	CountEvent(e audit.Event)
	CountWrite(op machine.Op, outcome policy.Outcome, took time.Duration)
}

// Dependencies connect an Agent to NATS, processes and the disk. All fields but BeforeWrite, Unfit, Freezes and Pulse are required.
type Dependencies struct {
	Store    Store
	Journal  *Journal
	Runners  map[policy.App]run.Runner  // an app without a runner can't run on this node
	Idlers   map[policy.App]run.Runner  // for machine.StartApp.Idle
	Cleanups map[policy.App]run.Cleanup // only for apps that have a cleanup

	Publish  func(machine.Heartbeat, ...node.Name) error // without names: to all nodes
	Pulse    func(machine.Pulse, ...node.Name) error     // needed if machine.Config has a Disk
	Append   func(context.Context, ...audit.Event) error // adds events to the history; a repeated event does no harm
	Save     func(machine.Memory) error                  // returns nil only when the disk is synced
	Prove    func(policy.SessionRecord) bool             // true: all processes of that session are certainly gone
	Conflict func(policy.App) string                     // why the app must not start; empty: it may
	KillAt   func(machine.Instant)                       // tells the warden and the kernel when to kill this process; 0: never

	// BeforeWrite is called before each write of a record, outside of the loop. It must return soon.
	BeforeWrite func(context.Context, policy.Record)
	// Unfit reports whether this machine lacks something that the app needs. It is called outside of the loop, and may hang.
	Unfit func(policy.App) bool
	// Freezes is called outside of the loop. Without it, an app stays frozen although its node is cut off.
	Freezes freezeWatcher

	// StartJob and SteerJob are needed only for apps with a schedule. They must not block.
	StartJob func(_ machine.StartApp, body run.Runner, _ run.Start, hasLease func() bool) *run.Instance
	SteerJob func(machine.SteerJob)
	// SteerData is needed only for apps with data. It must not block.
	SteerData func(machine.SteerData)

	// SteerSettings is needed only for units and projects. It must not block.
	SteerSettings func(machine.SteerSettings)
	// CheckAgain is needed only for apps with copies and the check "eligible". It must not block.
	CheckAgain func(machine.CheckAgain)
}

// Store has the cluster's records. Package kv explains the methods.
type Store interface {
	CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error)
	ReadVia(ctx context.Context, key policy.Key, alt bool) (policy.Record, error)
	Watch(ctx context.Context, deliver func(policy.View)) error
}

// Agent runs one node. Its methods may be called from any goroutine, also before and after Run.
type Agent struct {
	opts    Options
	inbox   *inbox
	history *history
	born    int64         // wall clock in Unix milliseconds
	done    chan struct{} // closed when Run returns

	config atomic.Pointer[config.Config]

	calls    sync.Map // machine.CallID → caller
	lastCall atomic.Uint64

	status   atomic.Pointer[machine.Status]
	changed  atomic.Pointer[chan struct{}] // closed when status is replaced
	idle     chan struct{}                 // signals that makeStatuses is ready for the next snapshot
	lastStep atomic.Int64
	fence    atomic.Int64
	byStore  atomic.Int64
	byWall   atomic.Int64
	isAlone  atomic.Bool
	active   sync.Map      // policy.App → func() bool
	starts   sync.Map      // policy.App → machine.StartApp
	unsent   atomic.Uint64 // number of dropped heartbeats
}

// New makes an Agent, which does nothing until Run is called.
func New(opts Options) *Agent {
	a := &Agent{
		opts: opts, inbox: newInbox(), history: newHistory(opts.Logger), born: opts.Clock.Wall(), done: make(chan struct{}),
		idle: make(chan struct{}, 2), // two slots: the loop sends its final snapshot without taking a signal
	}
	a.idle <- struct{}{}
	a.config.Store(opts.Config)
	a.status.Store(&machine.Status{Node: opts.Self})
	a.changed.Store(new(make(chan struct{})))
	return a
}

// Post gives an input to the state machine. It never blocks.
func (a *Agent) Post(in machine.Input) { a.inbox.post(in) }

// Shutdown asks the node to stop its apps, close its session and end with an exit code.
func (a *Agent) Shutdown(code int) { a.Post(machine.Command{Verb: machine.VerbShutdown, Code: code}) }

// ErrEnded is returned by calls to a node that has ended.
var ErrEnded = errors.New("the node has ended")

// Call gives a command to the node and waits for its answer: nil, a *machine.Refusal, ErrEnded, or
// the cause of ctx. When ctx ends, the node gives up the command, unless it is in the records
// already. If the answer arrives at the same moment, Call returns the answer.
func (a *Agent) Call(ctx context.Context, c machine.Command) error {
	c.ID = machine.CallID(a.lastCall.Add(1))
	return a.await(ctx, c.ID, a.send(ctx, c.ID, c))
}

type effectHookKey struct{}

// WithEffectHook returns a context for Call and Reload. The node calls hook when the command has taken
// effect and has no result yet. The hook must not block.
func WithEffectHook(ctx context.Context, hook func()) context.Context {
	return context.WithValue(ctx, effectHookKey{}, hook)
}

// caller waits for the answer to a command.
type caller struct {
	answer   chan error
	onEffect func() // may be nil
}

// Config returns the configuration of the latest Reload, or else that of the Options.
func (a *Agent) Config() *config.Config { return a.config.Load() }

// Definitions say how a node starts its apps.
type Definitions struct {
	Config   *config.Config
	Runners  map[policy.App]run.Runner
	Idlers   map[policy.App]run.Runner
	Cleanups map[policy.App]run.Cleanup
}

// reload is an input that changes the state machine and the loop's definitions in the same step.
type reload struct {
	machine.Command
	Definitions
}

// Reload replaces the definitions of the apps. The returned function must be called: it waits like Call
// until the apps have restarted. The end of ctx does not undo the reload.
func (a *Agent) Reload(ctx context.Context, r machine.Reload, d Definitions) (await func() error) {
	c := machine.Command{ID: machine.CallID(a.lastCall.Add(1)), Verb: machine.VerbReload, Reload: &r}
	a.config.Store(d.Config)
	answer := a.send(ctx, c.ID, reload{c, d})
	return func() error { return a.await(ctx, c.ID, answer) }
}

func (a *Agent) send(ctx context.Context, id machine.CallID, command machine.Input) <-chan error {
	c := caller{answer: make(chan error, 1)}
	c.onEffect, _ = ctx.Value(effectHookKey{}).(func())
	a.calls.Store(id, c)
	a.Post(command)
	return c.answer
}

func (a *Agent) await(ctx context.Context, id machine.CallID, answer <-chan error) error {
	defer a.calls.Delete(id)
	select {
	case err := <-answer:
		return err
	case <-a.done:
	case <-ctx.Done():
		a.Post(machine.Cancel{ID: id})
	}
	if len(answer) > 0 {
		return <-answer
	}
	return cmp.Or(context.Cause(ctx), ErrEnded)
}

// Status returns what the node knows. The result is about 20 ms old, or older with many apps or a busy
// machine. It shows the effect of every call that has returned. Don't change the result.
func (a *Agent) Status() *machine.Status { return a.status.Load() }

// statusRequest is an input that only the loop answers. For the state machine it cancels an unknown call.
type statusRequest struct {
	machine.Cancel
	answer chan error
}

// AwaitStatus waits until Status shows the effect of each earlier Post, or until ctx or the node ends.
func (a *Agent) AwaitStatus(ctx context.Context) {
	r := statusRequest{machine.Cancel{ID: machine.CallID(a.lastCall.Add(1))}, make(chan error, 1)}
	a.Post(r)
	_ = a.await(ctx, r.ID, r.answer)
}

// Statuses yields the current status and then newer ones, until ctx ends. It skips statuses if the
// caller is slow.
func (a *Agent) Statuses(ctx context.Context) iter.Seq[*machine.Status] {
	return func(yield func(*machine.Status) bool) {
		for ctx.Err() == nil {
			changed := *a.changed.Load() // load the channel before the status, so that no change is missed
			if !yield(a.Status()) {
				return
			}
			select {
			case <-ctx.Done():
			case <-changed:
			}
		}
	}
}

// LastStart returns the latest start of an app on this node. It is empty if there was none.
func (a *Agent) LastStart(app policy.App) machine.StartApp {
	found, _ := a.starts.Load(app)
	start, _ := found.(machine.StartApp)
	return start
}

// Fence returns when the node must kill its apps unless it renews its lease, or 0 without a lease.
// The Status has this time too, but with many apps the Status can be seconds old.
func (a *Agent) Fence() machine.Instant { return machine.Instant(a.fence.Load()) }

// IsAlone reports whether the lease can't run out, because no other node could run the apps.
func (a *Agent) IsAlone() bool { return a.isAlone.Load() }

// FenceByStore is the end of the long lease, without the pulses of a stall. It shows whether a renewal is overdue.
func (a *Agent) FenceByStore() machine.Instant { return machine.Instant(a.byStore.Load()) }

// Active reports whether a ready instance runs here within its deadline. It needs neither the loop, which may hang, nor the Status.
func (a *Agent) Active(app policy.App) bool {
	active, runs := a.active.Load(app)
	return runs && active.(func() bool)()
}

// LastStep returns when the loop last handled its inputs, or 0 before Run. If that is much longer
// ago than one heartbeat, the loop hangs.
func (a *Agent) LastStep() machine.Instant { return machine.Instant(a.lastStep.Load()) }

// Stats count the heartbeats and events that a node has dropped or queued, so that its loop never blocks.
type Stats struct {
	Unheard       uint64 // received heartbeats dropped because the loop was too slow
	Unsent        uint64 // outgoing heartbeats dropped because the bus was too slow
	EventsLost    uint64 // missing in the history
	EventsWaiting uint64 // not in the history yet
}

// Stats returns the counts since New.
func (a *Agent) Stats() Stats {
	h := a.history
	h.mu.Lock()
	defer h.mu.Unlock()
	return Stats{Unheard: a.inbox.dropped.Load(), Unsent: a.unsent.Load(), EventsLost: h.lost, EventsWaiting: h.waiting}
}

// Sleep is like time.Sleep, but returns false at once when ctx ends.
func Sleep(ctx context.Context, d time.Duration) bool {
	return async.Sleep(ctx, d) && ctx.Err() == nil
}

// trySend sends v if that is possible without waiting.
func trySend[T any](ch chan<- T, v T) bool {
	select {
	case ch <- v:
		return true
	default:
		return false
	}
}
