package manager

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Node is one node of a cluster. Its methods may be called from any goroutine. Before Connected is
// closed and after Run has returned, calls fail with ErrNotRunning.
type Node struct {
	opts Options
	plan plan
	log  *slog.Logger

	id       policy.Nonce
	agent    *agent.Agent
	metrics  *web.Metrics
	reporter *reporter

	mu      sync.Mutex
	parts   *parts // nil before the node is connected, and after it has ended
	procs   *proc.System
	verdict *Exit // set by end: why the node must stop

	authority *cred.CurrentAuthority // set in Run, not in New: deriving the keys is slow

	connected chan struct{} // closed when parts is set
	url       string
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
	n := &Node{
		opts: opts, plan: p, log: opts.Logger.With("self", opts.Name),
		connected: make(chan struct{}),
	}
	n.id = policy.Nonce(uuid.NewString())
	n.metrics = web.NewMetrics(opts.Config.Apps, append(slices.Clone(embedded.Refusals), refusedCommand))
	n.agent = agent.New(agent.Options{Self: p.self, ID: n.id, Config: opts.Config, Clock: clock{n.id}, Metrics: n.metrics, Logger: n.log})
	n.reporter = &reporter{opts: &n.opts, plan: &n.plan, agent: n.agent, log: n.log}
	return n, nil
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
	var watching sync.WaitGroup
	sources := &statusSources{bus: parts.bus, store: parts.store, server: parts.server}
	if parts.server != nil {
		sources.replica = newReplica(n.plan.self, n.plan.voters, parts.server, parts.store, n.log)
		watching.Go(func() { sources.replica.run(watch, func() { n.agent.Post(machine.DiskDoubted{}) }) })
	} else {
		watching.Go(func() { leaveCutOffServer(watch, parts.conn.Conn, n.agent, n.log) })
	}
	if !n.plan.external {
		watching.Go(func() { parts.store.watchLeader(watch, n.agent, n.plan.lease) })
	}
	n.reporter.sources.Store(sources)
	n.mu.Lock()
	n.parts, n.procs = parts, parts.procs.System
	if n.verdict != nil { // end was called before parts was set
		parts.agent.Shutdown(n.verdict.Code)
	}
	n.mu.Unlock()
	stopProcesses := parts.procs.Start()
	close(n.connected)
	watching.Go(func() { parts.watchPeers(watch) })
	watching.Go(func() { n.reporter.watchRenewals(watch) })
	watching.Go(func() { parts.watchStatus(watch) })
	watching.Go(func() {
		if parts.awaitSession(watch) {
			parts.guard.removeEarlierRuns()
		}
	})
	watching.Go(func() { connectForeign(watch, n.opts.Config.Cookies, n.SetCookie, n.log) })
	watching.Go(func() { parts.people.follow(watch, parts.conn.NATS(), n.opts.Cluster) })
	watching.Go(func() { parts.startUnknown(watch) })
	exit := n.agent.Run(ctx, parts.machine, agent.Ports{
		Store: parts.store, Append: parts.store.appendEvent, Publish: parts.bus.PublishBeat, Journal: parts.journal, Save: parts.state.Save,
		Runners: parts.apps.runner, Prove: parts.guard.Prove, KillAt: parts.guard.Arm,
	})
	if exit.Theirs != nil {
		exit.Reason += n.difference(exit.Theirs)
	}
	stop()
	watching.Wait()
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

// Status returns the cluster as this node sees it, with the state of the store. The error is
// ErrNotRunning.
func (n *Node) Status(ctx context.Context) (status.Document, error) {
	if n.running() == nil {
		return status.Document{}, ErrNotRunning
	}
	return n.reporter.status(ctx), nil
}

func (n *Node) sharedStatus() (status.Document, error) {
	if n.running() == nil {
		return status.Document{}, ErrNotRunning
	}
	return n.reporter.sharedStatus(0), nil
}

func (n *Node) refused(r embedded.Refusal) { n.metrics.CountRefusal(string(r)) }
