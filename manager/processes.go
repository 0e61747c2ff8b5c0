package manager

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// FunctionApps is a function that every node has, like FunctionExec. It returns the apps as this
// node sees them.
const FunctionApps = "apps"

// Processes returns the process system of this node, which talks to those of other nodes. It is nil
// until Connected is closed. Its calls fail after Run has returned.
func (n *Node) Processes() *proc.System {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.procs
}

func (p *parts) openProcesses(ctx context.Context) error {
	n := p.node
	conn, err := p.dialExtra(ctx, "messages")
	if err != nil {
		return err
	}
	r := &router{runID: proc.RunID(p.id), Messenger: bus.NewMessenger(conn.NATS(), bus.Cluster(n.opts.Cluster), n.plan.self), routes: map[node.Name]*foreignRoute{}}
	p.procs, err = proc.New(proc.Options{
		Node: n.plan.self, RunID: proc.RunID(p.id), Hidden: n.opts.Hidden, Transport: r,
		TickTime: n.opts.Config.NetTicktime, Suspicion: n.plan.lease.Suspicion(), Names: globalNames{p.store}, Logger: n.log,
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if err := n.registerFunctions(p.procs); err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	r.deliver = p.procs.Receive
	stop, err := r.Listen(r.receive)
	if err != nil {
		return err
	}
	p.router = r
	p.stops = append(p.stops, stop, r.close)
	return nil
}

func (n *Node) registerFunctions(s *proc.System) error {
	apps := proc.Function(func(ctx context.Context, _ *proc.Self, _ any) ([]status.App, error) {
		doc, err := n.Status(ctx)
		return doc.Apps, err
	})
	if err := s.Handle(FunctionApps, apps, proc.Mailbox{}); err != nil {
		return err
	}
	if err := s.Handle(FunctionExec, n.execFunc(), proc.Mailbox{}); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(n.opts.Functions)) {
		if err := s.Handle(name, n.opts.Functions[name], proc.Mailbox{}); err != nil {
			return err
		}
	}
	return nil
}

// runProcesses runs until stop is called. The node stops its apps first, because they may send
// messages while they stop.
func (p *parts) runProcesses() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { p.procs.Run(ctx) })
	return func() { cancel(); running.Wait() }
}

// router carries messages between processes, through the node's own cluster and one connection for
// each foreign node.
type router struct {
	runID          proc.RunID
	*bus.Messenger // for the node's own cluster

	receiving sync.Mutex // deliver gets one message at a time
	deliver   func(frame []byte)

	mu     sync.RWMutex
	routes map[node.Name]*foreignRoute
	closed bool
}

type foreignRoute struct {
	*bus.Messenger
	close func()
}

func (r *router) receive(frame []byte) {
	r.receiving.Lock()
	defer r.receiving.Unlock()
	r.deliver(frame)
}

func (r *router) to(n node.Name) *bus.Messenger {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if route := r.routes[n]; route != nil {
		return route.Messenger
	}
	return r.Messenger
}

// Send sends on the connection that leads to n.
func (r *router) Send(n node.Name, frame []byte) error { return r.to(n).Send(n, frame) }

// Absent asks on the connection that leads to n.
func (r *router) Absent(ctx context.Context, n node.Name) bool { return r.to(n).Absent(ctx, n) }

func (r *router) add(n node.Name, route *foreignRoute) {
	r.mu.Lock()
	old := r.routes[n]
	if r.closed {
		old = route
	} else {
		r.routes[n] = route
	}
	r.mu.Unlock()
	if old != nil {
		old.close()
	}
}

func (r *router) close() {
	r.mu.Lock()
	routes := r.routes
	r.routes, r.closed = nil, true
	r.mu.Unlock()
	for _, route := range routes {
		route.close()
	}
}

// globalNames keeps the names of the whole cluster in the bucket.
type globalNames struct{ store *store }

func (g globalNames) open() (*kv.Store, error) {
	if o := g.store.opened.Load(); o != nil {
		return o.kv, nil
	}
	return nil, errNotOpen
}

func (g globalNames) Read(ctx context.Context, name string) (proc.Holder, error) {
	s, err := g.open()
	if err != nil {
		return proc.Holder{}, err
	}
	n, rev, err := s.ReadName(ctx, name)
	if err != nil {
		return proc.Holder{}, err
	}
	h := proc.Holder{Epoch: uint64(n.Epoch), Since: uint64(n.SRev), Revision: uint64(rev)}
	if n.PID != "" {
		// If the PID can't be read, nobody holds the name.
		h.PID, _ = proc.ParsePID(n.PID)
	}
	return h, nil
}

func (g globalNames) Write(ctx context.Context, name string, h proc.Holder) (bool, error) {
	s, err := g.open()
	if err != nil {
		return false, err
	}
	n := kv.GlobalName{Name: name, Node: h.PID.Node, Epoch: policy.Epoch(h.Epoch)}
	if !h.PID.IsZero() {
		n.PID = h.PID.String()
		if n.SRev, err = sessionOf(ctx, s, h.PID); err != nil {
			return false, err
		}
	}
	outcome, err := s.WriteName(ctx, n, policy.Revision(h.Revision))
	return outcome == policy.OutcomeOK, err
}

// sessionOf returns the revision of the node's record. It fails if that record has no live session
// of the run that pid belongs to.
func sessionOf(ctx context.Context, s *kv.Store, pid proc.PID) (policy.Revision, error) {
	c, err := s.Read(ctx, policy.NodeKey(pid.Node))
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %w", proc.ErrNoSession, err)
	case c.Node == nil || c.Node.Agent != policy.Nonce(pid.RunID) || c.Node.State.Over():
		return 0, proc.ErrNoSession
	}
	return c.Rev, nil
}

// Ended reports whether the run of the node that held the name has ended. It has if the node's
// record says so, or if a later revision belongs to another run. See policy.Slot.Ended. An expired
// session is no proof here: when the lease ends, the node kills its apps, but not its other
// processes.
func (g globalNames) Ended(ctx context.Context, h proc.Holder) (bool, error) {
	s, err := g.open()
	if err != nil {
		return false, err
	}
	c, err := s.Read(ctx, policy.NodeKey(h.PID.Node))
	if err != nil || c.Node == nil {
		return false, err
	}
	if c.Node.Agent == policy.Nonce(h.PID.RunID) {
		return c.Node.State == policy.SessionDead || c.Node.State == policy.SessionClosed, nil
	}
	return uint64(c.Rev) > h.Since, nil
}
