package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Options describe an Agent. All ports are required, except those with a comment about nil.
type Options struct {
	Machine machine.Config // New sets Wall, and NewID and Agent if they are empty
	Cluster string

	Store   Store
	Bus     Bus
	Ledger  Ledger
	Disk    Disk
	Prover  Prover
	Runners Runners
	Clock   Clock
	Last    LastResort // nil: nothing kills an agent that hangs
	Journal Journal    // nil: events that are not in the ledger are lost when the process ends
	Logger  *slog.Logger

	Observer Observer

	Args   func(policy.App) []byte         // returns the start arguments of an app, as JSON
	Phases func(policy.App) []policy.Phase // returns the start phases of a local app
}

// ErrOptions is wrapped by the errors of New.
var ErrOptions = errors.New("invalid node options")

// Exit says how a node ended.
type Exit struct {
	Code   int
	Reason string
	Hint   string
	Theirs *policy.SpecRecord // the cluster's specification, if it differs and the node ended for that
}

// Agent runs one node. Its methods may be called from any goroutine.
type Agent struct {
	opts    Options
	log     *slog.Logger
	machine *machine.Machine // only the loop may use it
	inbox   *inbox
	status  atomic.Pointer[machine.Status]
	changed atomic.Pointer[chan struct{}] // closed when status is replaced

	calls   sync.Map // machine.CallID → chan *machine.Refusal
	callSeq atomic.Uint64

	// Only the loop uses these fields.
	runs    map[machine.RunID]run.Instance // instances whose end the machine does not know yet
	answers []answer                       // to send with the next status
	shown   machine.Instant                // when the last picture was taken
	decided uint64                         // the machine's Decided at that time

	pictures chan picture
	idle     chan struct{} // has a value when the next picture may be taken

	work sync.WaitGroup // goroutines that perform actions

	disk       chan machine.Remember // holds the newest memory that is not being written yet
	out        chan outgoing
	beatsLost  atomic.Uint64
	history    history
	checkpoint time.Duration // the longest sleep of the loop
	turned     atomic.Int64  // when the loop last handled its events
	fence      atomic.Int64  // see Fence

	exit *Exit
	done chan struct{}
}

// New makes an Agent. Its barrier begins when Run is called.
func New(opts Options) (*Agent, error) {
	switch {
	case opts.Store == nil, opts.Bus == nil, opts.Ledger == nil, opts.Disk == nil,
		opts.Prover == nil, opts.Runners == nil, opts.Clock == nil:
		return nil, fmt.Errorf("%w: a port is missing", ErrOptions)
	case opts.Machine.Self == "":
		return nil, fmt.Errorf("%w: no node name", ErrOptions)
	}
	if err := opts.Machine.Lease.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Machine.NewID == nil {
		opts.Machine.NewID = uuid.NewString
	}
	if opts.Machine.Agent == "" {
		opts.Machine.Agent = policy.Nonce(uuid.NewString())
	}
	opts.Machine.Wall = func() policy.Time { return policy.Time(opts.Clock.Wall()) }
	n := &Agent{
		opts: opts, log: opts.Logger, inbox: newInbox(),
		runs:       map[machine.RunID]run.Instance{},
		pictures:   make(chan picture, 1),
		idle:       make(chan struct{}, 2), // 2, because after the last picture nobody receives
		disk:       make(chan machine.Remember, 1),
		out:        make(chan outgoing, beatsOutMax),
		history:    newHistory(audit.Event{By: opts.Machine.Self, Life: opts.Machine.Agent, Clock: opts.Clock.Name()}),
		checkpoint: min(lookEvery, opts.Machine.Lease.Late),
		done:       make(chan struct{}),
	}
	n.idle <- struct{}{}
	n.status.Store(&machine.Status{Node: opts.Machine.Self})
	n.turned.Store(int64(opts.Clock.Now()))
	first := make(chan struct{})
	n.changed.Store(&first)
	return n, nil
}

// Name returns the node's name.
func (n *Agent) Name() node.Name { return n.opts.Machine.Self }

// Post gives an event to the node. It never blocks.
func (n *Agent) Post(ev machine.Input) { n.inbox.post(ev) }

// Status returns what the node knows. It is at most about 20 ms old, more in a large cluster, and
// never older than the answer to a call. Don't change it.
func (n *Agent) Status() *machine.Status { return n.status.Load() }

// Changed is closed when Status has been replaced. To wait for something in Status, first get this
// channel, then look at Status. In the other order you can miss a change.
func (n *Agent) Changed() <-chan struct{} { return *n.changed.Load() }

// Turned returns when the loop last handled its events. If that is much longer ago than 0.1 s, the
// loop hangs.
func (n *Agent) Turned() machine.Instant { return machine.Instant(n.turned.Load()) }

// Done is closed when Run has returned.
func (n *Agent) Done() <-chan struct{} { return n.done }

// ErrEnded is returned by calls to a node that has ended.
var ErrEnded = errors.New("the node has ended")

// Call gives a command to the node and waits for its answer: nil, a *machine.Refusal, ErrEnded, or
// the cause of ctx. When ctx ends, the node gives up the command, unless it is in the records
// already. If the answer arrives at the same moment, Call returns the answer.
func (n *Agent) Call(ctx context.Context, c machine.Command) error {
	c.ID = machine.CallID(n.callSeq.Add(1))
	answer := make(chan *machine.Refusal, 1)
	n.calls.Store(c.ID, answer)
	defer n.calls.Delete(c.ID)
	n.Post(c)
	var otherwise error
	select {
	case refusal := <-answer:
		return asError(refusal)
	case <-n.done:
		otherwise = ErrEnded
	case <-ctx.Done():
		n.Post(machine.Cancel{ID: c.ID})
		otherwise = context.Cause(ctx)
	}
	select {
	case refusal := <-answer:
		return asError(refusal)
	default:
		return otherwise
	}
}

// asError: a nil *machine.Refusal in an error would not be a nil error.
func asError(r *machine.Refusal) error {
	if r == nil {
		return nil
	}
	return r
}

// Shutdown asks the node to stop its apps, close its session and end with an exit code.
func (n *Agent) Shutdown(code int) {
	n.Post(machine.Command{Verb: machine.VerbShutdown, Code: code})
}

// Stats count what a node left out because it would have had to wait.
type Stats struct {
	BeatsUnheard uint64 // heartbeats of other nodes, dropped because the loop was too slow
	BeatsUnsent  uint64 // own heartbeats, dropped because the bus was too slow
	LinesLost    uint64 // events missing in the ledger
	LinesWaiting uint64 // events that are not in the ledger yet
	LinesUnsaid  uint64 // events missing in the log
}

// Stats returns the counts since New.
func (n *Agent) Stats() Stats {
	h := &n.history
	return Stats{
		BeatsUnheard: n.inbox.lost(), BeatsUnsent: n.beatsLost.Load(),
		LinesLost: h.lost.Load(), LinesWaiting: uint64(h.waiting()), LinesUnsaid: h.unlogged.Load(),
	}
}

// Run runs the node until everything that it started has ended; only a last heartbeat may still
// wait for the bus. When ctx ends, the node stops gracefully with exit code 0.
func (n *Agent) Run(ctx context.Context) Exit {
	defer close(n.done)
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { n.Shutdown(0) })
	defer stop()

	var background sync.WaitGroup
	background.Go(func() { n.watchStore(work) })
	background.Go(func() { n.keepDisk(work) })
	told := make(chan struct{})
	go n.keepBeats(told)
	background.Go(n.keepStatus)
	writing, given := context.WithCancel(work)
	defer given()
	background.Go(n.keepLog)
	background.Go(n.keepJournal)
	background.Go(func() { n.keepLedger(writing) })

	n.loop(work)

	n.inbox.close()
	n.endRuns()
	n.arm(0)
	n.history.close()
	defer time.AfterFunc(lastWords, given).Stop()
	<-n.history.written
	cancel()
	n.work.Wait()
	background.Wait()
	select {
	case <-told:
	case <-time.After(lastWords):
	}
	return *n.exit
}

// lastWords limits how long the end of a node waits for its last heartbeat and events.
const lastWords = time.Second

func (n *Agent) watchStore(ctx context.Context) {
	for ctx.Err() == nil {
		err := n.opts.Store.Watch(ctx, func(v policy.View) { n.Post(machine.Viewed{View: v}) })
		if ctx.Err() == nil {
			n.Post(machine.Viewed{View: policy.View{Lost: fmt.Sprint(err)}})
			pause(ctx, watchAgain)
		}
	}
}

// watchAgain is the pause before a failed watch is started again.
const watchAgain = 500 * time.Millisecond

func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}
