package proc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/policy/node"
)

// Transport carries frames between systems. It may lose, delay, repeat and reorder frames: the
// systems detect all of these.
type Transport interface {
	// Send sends a frame to a node. It doesn't wait until the frame has arrived, and it doesn't
	// keep frame. An error means that the node will not get it.
	Send(n node.Name, frame []byte) error

	// Absent reports whether n is known to be disconnected. It waits for the answer until ctx ends
	// at the latest.
	Absent(ctx context.Context, n node.Name) bool

	// MaxFrame returns the size of the largest frame in bytes.
	MaxFrame() int
}

// Options for New. Node, RunID and Transport are required.
type Options struct {
	Node      node.Name
	RunID     RunID // nonce of this process; must never have been used before
	Hidden    bool  // OTP: -hidden
	Transport Transport

	// Codec encodes sent values; nil: JSON. Codecs are further codecs for received values.
	Codec  Codec
	Codecs []Codec

	// TickTime: the other node counts as gone if it owes an answer for this long (OTP:
	// net_ticktime). Default 2 s.
	TickTime time.Duration

	// Suspicion: a node counts as gone if its heartbeats are missing for this long. Default 750 ms,
	// three heartbeats.
	Suspicion time.Duration

	// Mailbox is the default limit of mailboxes.
	Mailbox Mailbox

	Names  Names        // stores the global names; nil: no global names
	Logger *slog.Logger // nil: no log

	pace *pace // nil: defaultPace
}

// Default and limit values for times.
const (
	tickTimeDefault  = 2 * time.Second
	tickTimeMin      = 100 * time.Millisecond
	suspicionDefault = 750 * time.Millisecond
	ticksPerTime     = 8 // least number of probes within a tick time; some may be lost

	// Missing heartbeats are checked this often within Suspicion, however long the tick time is.
	looksPerSuspicion = 3

	dialMax   = 3 * time.Second // a node that doesn't answer for this long counts as unreachable
	dialEvery = 250 * time.Millisecond
	closeMax  = 2 * time.Second // how long Run waits for the functions of processes to return
)

// ErrOptions is wrapped by every error of New.
var ErrOptions = errors.New("invalid options of a system")

// System is one run of a node: its processes, names and connections. All methods may be called from
// any goroutine.
type System struct {
	self    node.Name
	runID   RunID
	hidden  bool
	t       Transport
	log     *slog.Logger
	codecs  codecs
	mailbox Mailbox
	store   Names
	pace    pace

	tickTime  atomic.Int64 // a time.Duration
	suspicion time.Duration
	refs      atomic.Uint64
	counts    counts

	disallowedAt atomic.Int64 // second of the last log line about a disallowed node

	ctx    context.Context // ends with Run
	end    context.CancelCauseFunc
	work   sync.WaitGroup // processes, attempts to connect and other background work
	local  *conn          // holds the calls between processes of this system
	groups groups

	mu        sync.RWMutex
	closed    bool
	serial    uint64
	procs     map[uint64]*process
	names     map[string]*process
	functions map[string]function
	peers     map[node.Name]*peer
	conns     map[uint64]*conn
	monitors  map[uint64]*monitor
	allowed   map[node.Name]bool // nil: all nodes are allowed
	observers map[*process]map[NodeType]int
}

// New returns a System. It works with other nodes only while Run runs.
func New(o Options) (*System, error) {
	if _, err := node.Parse(string(o.Node)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if _, err := ParseRunID(string(o.RunID)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if o.Transport == nil {
		return nil, fmt.Errorf("%w: no transport", ErrOptions)
	}
	s := &System{
		self: o.Node, runID: o.RunID, hidden: o.Hidden, t: o.Transport, log: o.Logger, mailbox: o.Mailbox,
		store: o.Names, suspicion: o.Suspicion, pace: defaultPace,
		procs: map[uint64]*process{}, names: map[string]*process{}, functions: map[string]function{},
		peers: map[node.Name]*peer{}, conns: map[uint64]*conn{}, monitors: map[uint64]*monitor{},
		observers: map[*process]map[NodeType]int{},
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.suspicion <= 0 {
		s.suspicion = suspicionDefault
	}
	if o.pace != nil {
		s.pace = *o.pace
	}
	s.tickTime.Store(int64(tickTimeDefault))
	if o.TickTime > 0 {
		s.tickTime.Store(int64(max(o.TickTime, tickTimeMin)))
	}
	s.codecs.first = o.Codec
	if o.Codec != nil {
		o.Codecs = append(o.Codecs, o.Codec)
	}
	if err := s.codecs.add(o.Codecs...); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	s.local = newConn(s, o.Node, 0)
	s.local.runID, s.local.state = o.RunID, connUp
	s.ctx, s.end = context.WithCancelCause(context.Background())
	s.groups.init()
	s.builtIn()
	return s, nil
}

// Node returns the name of this node (OTP: node/0).
func (s *System) Node() node.Name { return s.self }

// RunID returns the identifier of this run of the node.
func (s *System) RunID() RunID { return s.runID }

// SetTickTime changes Options.TickTime (OTP: net_kernel:set_net_ticktime/1). The minimum is 100 ms.
func (s *System) SetTickTime(d time.Duration) { s.tickTime.Store(int64(max(d, tickTimeMin))) }

// TickTime returns the current tick time.
func (s *System) TickTime() time.Duration { return time.Duration(s.tickTime.Load()) }

// Run checks the connections until ctx ends. Then it ends all processes with the reason Shutdown,
// closes the connections and returns. If the function of a process doesn't return within two
// seconds, Run logs that and returns anyway.
func (s *System) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			s.close()
			return
		case <-time.After(min(s.TickTime()/ticksPerTime, s.suspicion/looksPerSuspicion)):
			s.tick(time.Now())
		}
	}
}

func (s *System) close() {
	s.mu.Lock()
	s.closed = true
	procs := slices.Collect(maps.Values(s.procs))
	conns := slices.Collect(maps.Values(s.conns))
	s.mu.Unlock()
	for _, p := range procs {
		s.terminate(p, Shutdown)
	}
	for _, c := range conns {
		s.breakConn(c, ConnectionClosed, true)
	}
	s.end(ErrClosed)
	s.local.fail(ErrClosed)
	done := make(chan struct{})
	go func() {
		s.work.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(closeMax):
		s.log.Warn("functions of processes have not returned although their contexts have ended")
	}
}

// Stats count processes, connections and problems with frames and messages.
type Stats struct {
	Processes   int
	Connections int
	Unreadable  uint64 // malformed frames
	Newer       uint64 // frames of a newer version
	Stale       uint64 // frames of ended or unknown connections
	Repeated    uint64 // frames that arrived twice
	Lost        uint64 // connections that ended because a frame was missing
	NoProcess   uint64 // messages to processes that don't exist
	Dropped     uint64 // messages dropped because a mailbox was full
}

type counts struct{ unreadable, newer, stale, repeated, lost, noProcess, dropped atomic.Uint64 }

// Stats returns the counts so far.
func (s *System) Stats() Stats {
	s.mu.RLock()
	processes, connections := len(s.procs), len(s.conns)
	s.mu.RUnlock()
	c := &s.counts
	return Stats{
		Processes: processes, Connections: connections, Unreadable: c.unreadable.Load(), Newer: c.newer.Load(), Stale: c.stale.Load(),
		Repeated: c.repeated.Load(), Lost: c.lost.Load(), NoProcess: c.noProcess.Load(), Dropped: c.dropped.Load(),
	}
}

// conn returns the connection with this number.
func (s *System) conn(id uint64) *conn {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.conns[id]
}

// processOf returns the running process with this serial or, if serial is 0, with this name.
func (s *System) processOf(serial uint64, name string) *process {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if serial != 0 {
		return s.procs[serial]
	}
	return s.names[name]
}
