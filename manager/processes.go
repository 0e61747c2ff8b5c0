package manager

import (
	"context"
	"fmt"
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

func appsFunction(read func(context.Context) (status.Document, error)) proc.Func {
	return func(ctx context.Context, _ *proc.Self, _ proc.Payload) (any, error) {
		doc, err := read(ctx)
		return doc.Apps, err
	}
}

// processes is the process system of a node, connected to NATS.
type processes struct {
	*proc.System
	router        *router
	stopListening func()
}

// openProcesses makes a process system that sends and receives over m. It sets o.Transport itself.
func openProcesses(m *bus.Messenger, o proc.Options, functions ...map[string]proc.Func) (*processes, error) {
	r := &router{runID: o.RunID, Messenger: m, routes: map[node.Name]*foreignRoute{}}
	o.Transport = r
	system, err := proc.New(o)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	for _, byName := range functions {
		for name, f := range byName {
			if err := system.Handle(name, f, proc.Mailbox{}); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrOptions, err)
			}
		}
	}
	r.deliver = system.Receive
	stop, err := m.Listen(r.receive)
	if err != nil {
		return nil, err
	}
	return &processes{system, r, stop}, nil
}

func (p *processes) close() {
	p.router.close()
	p.stopListening()
}

// router carries messages between processes, through the node's own cluster and one connection for
// each foreign node.
type router struct {
	runID          proc.RunID
	*bus.Messenger // for the node's own cluster

	receiving sync.Mutex // deliver gets one message at a time
	deliver   func(frame []byte)

	mu      sync.RWMutex
	routes  map[node.Name]*foreignRoute // nil after close
	sending sync.WaitGroup
}

// foreignRoute is the connection to another cluster. Its frames wait in a queue, so that a stalled
// link to that cluster doesn't stall all processes of this node.
type foreignRoute struct {
	*bus.Messenger
	queue chan []byte // closing it ends the route
}

const foreignQueueMax = 1 << 15 // frames; senders slow down long before

func (r *router) receive(frame []byte) {
	r.receiving.Lock()
	defer r.receiving.Unlock()
	r.deliver(frame)
}

func (r *router) Send(n node.Name, frame []byte) error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	route := r.routes[n]
	if route == nil {
		return r.Messenger.Send(n, frame)
	}
	select {
	case route.queue <- slices.Clone(frame):
		return nil
	default:
		return fmt.Errorf("send to %s: the connection to its cluster is stalled", n)
	}
}

func (r *router) Absent(ctx context.Context, n node.Name) bool {
	m := r.Messenger
	r.mu.RLock()
	if route := r.routes[n]; route != nil {
		m = route.Messenger
	}
	r.mu.RUnlock()
	return m.Absent(ctx, n)
}

// add sends the frames for n over m from now on. The router calls disconnect when it no longer
// needs m.
func (r *router) add(n node.Name, m *bus.Messenger, disconnect func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes == nil {
		go disconnect() // it waits for receive, which may need mu
		return
	}
	if old := r.routes[n]; old != nil {
		close(old.queue)
	}
	queue := make(chan []byte, foreignQueueMax)
	r.routes[n] = &foreignRoute{m, queue}
	r.sending.Go(func() {
		defer disconnect()
		for frame := range queue {
			_ = m.Send(n, frame) // the process system notices a lost frame
		}
	})
}

func (r *router) close() {
	r.mu.Lock()
	for _, route := range r.routes {
		close(route.queue)
	}
	r.routes = nil
	r.mu.Unlock()
	r.sending.Wait()
}

// globalNames keeps the names of the whole cluster in the bucket.
type globalNames struct {
	open func() (*kv.Store, error) // fails until the bucket is open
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
// record says so, or if a later revision belongs to another run. An expired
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
