package proc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
)

// Transport carries frames between nodes. It may lose, delay, repeat and reorder them.
type Transport interface {
	// Send must never wait for the network, because the System calls Send while it holds its lock.
	// Send must not keep the frame. After an error, node n will not get the frame.
	Send(n node.Name, frame []byte) error

	// Absent reports whether n is known to be disconnected. It may wait until ctx ends.
	Absent(ctx context.Context, n node.Name) bool

	// MaxFrame returns the size of the largest frame in bytes.
	MaxFrame() int
}

// Options for New. Node, RunID and Transport are required.
type Options struct {
	Node      node.Name
	RunID     RunID // must never have been used before
	Hidden    bool  // OTP: -hidden
	Transport Transport

	Codec  Codec   // encodes the values that are sent; nil: JSON
	Codecs []Codec // further codecs for received values

	TickTime  time.Duration // a connection ends if an answer takes this long (OTP: net_ticktime); default 2 s
	Suspicion time.Duration // a node is down if its heartbeats are missing this long; default 750 ms

	Mailbox Mailbox      // default limits of mailboxes
	Names   Names        // stores the global names; nil: no global names
	Logger  *slog.Logger // nil: no log

	pace *pace // nil: defaultPace
}

// System is one run of a node: its processes, names and connections. All methods may be called from
// any goroutine.
type System struct {
	*core
	scope
	anonymous *Self // the sender when the caller is not a process
}

// core is what a System shares with the results of its method Scope.
type core struct {
	root     *System // has no scope; it owns the connections, whoever dials them
	opts     Options
	codecs   map[string]Codec
	tickTime atomic.Int64  // a time.Duration
	lastRef  atomic.Uint64 // numbers the calls and monitors

	ctx    context.Context // ends with Run
	cancel context.CancelCauseFunc
	work   sync.WaitGroup // processes and background work

	// loopback connects the node to itself, so that the same code serves local and remote processes.
	loopback *conn

	// mu guards the fields below, and all processes, peers and connections. Unexported methods
	// expect the caller to hold mu, unless they take a context or say otherwise. Streams and
	// mailboxes don't need mu: they have their own locks.
	mu          sync.Mutex
	closed      bool
	lastSerial  uint64
	procs       map[uint64]*Self // by serial
	names       map[string]*Self
	functions   map[string]function
	subscribers map[topic]map[*Self]int // how many copies of each message the process gets
	peers       map[node.Name]*peer
	conns       map[uint64]*conn   // by id; only connections that have a stream
	allowed     map[node.Name]bool // nil: all nodes are allowed
	warnedAt    time.Time          // time of the last warning about a disallowed node
	stats       Stats
}

// New returns a System. The caller must keep Run running, pass all frames to Receive, and pass news
// about other nodes to Heard and Lost.
func New(o Options) (*System, error) {
	o.Suspicion = cmp.Or(max(o.Suspicion, 0), 750*time.Millisecond)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.pace = cmp.Or(o.pace, &defaultPace)

	_, err := node.Parse(string(o.Node))
	codecs := map[string]Codec{}
	for _, c := range append([]Codec{o.Codec}, o.Codecs...) {
		if c != nil {
			codecs[c.Name()] = c
			err = errors.Join(err, checkCodecName(c.Name()))
		}
	}
	if err = errors.Join(err, checkRunID(o.RunID)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	} else if o.Transport == nil {
		return nil, fmt.Errorf("%w: no transport", ErrOptions)
	}
	s := &System{core: &core{
		opts: o, codecs: codecs,
		procs: map[uint64]*Self{}, names: map[string]*Self{}, subscribers: map[topic]map[*Self]int{},
		peers: map[node.Name]*peer{}, conns: map[uint64]*conn{},
	}}
	s.SetTickTime(cmp.Or(max(o.TickTime, 0), 2*time.Second))
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.root, s.anonymous, s.life, s.running = s, &Self{s: s, ctx: s.ctx}, s.ctx, &s.work
	s.loopback = s.newConn(&peer{name: o.Node})
	s.loopback.runID, s.loopback.state = o.RunID, connUp
	s.addBuiltIns()
	return s, nil
}

// Node returns the name of this node (OTP: node/0).
func (s *System) Node() node.Name { return s.opts.Node }

// RunID returns the identifier of this run of the node.
func (s *System) RunID() RunID { return s.opts.RunID }

// SetTickTime changes Options.TickTime (OTP: net_kernel:set_net_ticktime/1). The minimum is 100 ms.
func (s *System) SetTickTime(d time.Duration) { s.tickTime.Store(int64(max(d, 100*time.Millisecond))) }

func (s *System) currentTickTime() time.Duration { return time.Duration(s.tickTime.Load()) }

// Run watches the other nodes until ctx ends. Then it ends all processes with the reason Shutdown,
// closes the connections, and waits up to two seconds for the functions of the processes.
func (s *System) Run(ctx context.Context) {
	// Several probes must fit into the tick time, because some may be lost.
	for bus.SleepToBeat(ctx, min(s.currentTickTime()/8, s.opts.Suspicion/3)) {
		s.tick(time.Now())
	}
	s.locked(s.close)
	if !async.ReceiveWithin(context.Background(), async.Go(s.work.Wait), 2*time.Second) {
		s.opts.Logger.Warn("some processes were told to end, but their functions have not returned")
	}
}

// Start calls Run in the background. stop() ends Run and waits until Run has returned.
func (s *System) Start() (stop func()) { return async.Start(context.Background(), s.Run) }

func (s *System) close() {
	s.closed = true
	for _, p := range s.procs {
		p.terminate(Shutdown)
	}
	for _, p := range s.peers {
		for _, c := range p.conns() {
			c.reset(ConnectionClosed)
		}
	}
	s.cancel(ErrClosed)
}

func (s *System) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// Stats counts processes, connections and problems.
type Stats struct {
	Processes   int
	Connections int
	Unreadable  uint64 // malformed frames
	Newer       uint64 // frames of a newer version
	Stale       uint64 // frames of ended or unknown connections
	Lost        uint64 // connections that ended because a frame was missing
	Dropped     uint64 // messages dropped because a mailbox was full
	Repeated    uint64 // frames that came twice
	NoProcess   uint64 // messages to processes that don't exist
}

// Stats returns the counts so far.
func (s *System) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stats.Processes, s.stats.Connections = len(s.procs), len(s.conns)
	return s.stats
}
