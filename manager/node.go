package manager

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Node is one node of a cluster. Its methods may be called from any goroutine. Before Connected is
// closed and after Run has returned, calls fail with ErrNotRunning.
type Node struct {
	opts Options
	plan plan
	log  *slog.Logger

	mu      sync.Mutex
	parts   *parts // nil before the node is connected, and after it has ended
	procs   *proc.System
	verdict *Exit // set by end: why the node must stop

	authority *cred.CurrentAuthority // set in Run, not in New: deriving the keys is slow
	cookies   cookies

	connected chan struct{} // closed when parts is set
	url       string
	copy      ownCopy
}

// ErrNotRunning is returned by calls to a node that is not connected yet or has ended.
var ErrNotRunning = errors.New("the node is not running")

// ErrNameTaken is wrapped if a running node with the same name uses this node's port.
var ErrNameTaken = errors.New("a live node has this name")

// New checks the options and plans the node: its addresses, its lease and its apps. It resolves
// host names, but uses neither the network nor the disk for anything else. Errors wrap ErrOptions
// or ErrConfig.
func New(opts Options) (*Node, error) {
	if opts.Cluster == "" {
		opts.Cluster = "default"
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	p, err := opts.plan()
	if err != nil {
		return nil, err
	}
	return &Node{
		opts: opts, plan: p, log: opts.Logger.With("self", opts.Name),
		connected: make(chan struct{}),
	}, nil
}

// Name returns the node's name.
func (n *Node) Name() node.Name { return n.plan.self }

// Connected is closed when the node is connected to NATS and answers calls. Its barrier begins
// then. The channel stays open if Run returns earlier, so wait for both.
func (n *Node) Connected() <-chan struct{} { return n.connected }

// URL is the NATS address for clients on this host. It is valid once Connected is closed.
func (n *Node) URL() string { return n.url }

// Run runs the node. It returns when the node and everything that it started have ended. When ctx
// ends, the node stops its apps and closes its session. Other nodes then start the apps after their
// Timeout (OTP: init:stop/0).
func (n *Node) Run(ctx context.Context) Exit {
	exit := n.run(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.parts = nil
	if n.verdict != nil {
		return *n.verdict
	}
	return exit
}

func (n *Node) run(ctx context.Context) Exit {
	parts := &parts{node: n}
	defer parts.close()
	if err := parts.open(ctx); err != nil {
		if ctx.Err() != nil {
			return Exit{Code: ExitOK, Reason: "told to stop"}
		}
		return n.exitFor(err)
	}
	watch, stop := context.WithCancel(ctx)
	defer stop()
	waitCopyChecks := n.copy.startChecks(watch, parts.server, parts.agent.Post) // before anybody can ask for the status
	waitRepair := parts.repairCopy(watch)
	n.mu.Lock()
	n.parts, n.procs = parts, parts.procs.System
	if n.verdict != nil { // end was called before parts was set
		parts.agent.Shutdown(n.verdict.Code)
	}
	n.mu.Unlock()
	stopProcesses := parts.procs.start()
	close(n.connected)
	var watching sync.WaitGroup
	watching.Go(func() { parts.watchPeers(watch) })
	watching.Go(func() { parts.watchLeader(watch) })
	watching.Go(func() { parts.watchStatus(watch) })
	watching.Go(func() { parts.reconnectIfBlind(watch) })
	watching.Go(func() {
		if parts.awaitSession(watch) {
			parts.guard.removeEarlierRuns()
		}
	})
	watching.Go(func() { n.setForeignCookies(watch) })
	watching.Go(func() { parts.people.follow(watch, parts.conn.NATS(), n.opts.Cluster) })
	watching.Go(func() { parts.store.writeOldEvents(watch, parts.dir, parts.oldEvents) })
	watching.Go(func() { parts.startUnknown(watch) })
	exit := parts.agent.Run(ctx)
	if exit.Theirs != nil {
		exit.Reason += n.difference(exit.Theirs)
	}
	stop()
	watching.Wait()
	waitCopyChecks()
	waitRepair()
	stopProcesses()
	return exit
}

// Processes returns the process system of this node, which talks to those of other nodes. It is nil
// until Connected is closed. Its calls fail after Run has returned.
func (n *Node) Processes() *proc.System {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.procs
}

// end stops the node for a reason that the protocol does not know. If end is called several times,
// the first reason counts.
func (n *Node) end(e Exit) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.verdict == nil {
		n.verdict = &e
	}
	if n.parts != nil {
		n.parts.agent.Shutdown(e.Code)
	}
}

// running returns nil before the node is connected, and after it has ended.
func (n *Node) running() *parts {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.parts
}

// clock is the time of this host: CLOCK_BOOTTIME where the system has it.
type clock struct{ run policy.Nonce }

func (clock) Now() machine.Instant { return machine.Instant(samehost.Boottime()) }

func (clock) Wall() int64 { return time.Now().UnixMilli() }

// Name identifies the clock of this host. If the system does not say which processes share a clock,
// each run of the node gets its own name.
func (c clock) Name() string { return cmp.Or(samehost.ClockID(), string(c.run)) }
