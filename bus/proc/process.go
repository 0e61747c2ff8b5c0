package proc

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"slices"
)

// Func is the function of a process. It must return when its context ends, because nobody can kill
// a goroutine. Its error becomes the exit reason. Apply returns its result or error to the caller.
type Func func(ctx context.Context, self *Self, args Payload) (any, error)

// Function returns a Func that decodes its argument for f.
func Function[A, R any](f func(ctx context.Context, self *Self, args A) (R, error)) Func {
	return func(ctx context.Context, self *Self, args Payload) (any, error) {
		a, err := As[A](args)
		if err != nil {
			return nil, fmt.Errorf("bad argument: %w", err)
		}
		return f(ctx, self, a)
	}
}

// Server turns a function that takes no argument and returns no result into a Func.
func Server(run func(ctx context.Context, self *Self) error) Func {
	return func(ctx context.Context, self *Self, _ Payload) (any, error) { return nil, run(ctx, self) }
}

type function struct {
	run     Func
	mailbox Mailbox
}

// Handle registers a function by name, so that all nodes can spawn and apply it. The zero Mailbox
// means Options.Mailbox. Errors wrap ErrName or ErrNameTaken.
func (s *System) Handle(name string, f Func, m Mailbox) error {
	if err := CheckName(name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, taken := s.functions[name]; taken {
		return fmt.Errorf("%w: function %s", ErrNameTaken, name)
	}
	s.functions[name] = function{f, m}
	return nil
}

// Self is a process. Only the function of that process may use it.
type Self struct {
	s      *System
	pid    PID
	box    *mailbox
	ctx    context.Context
	cancel context.CancelCauseFunc

	ended       bool // the process has ended, although its function may still be running
	trapExit    bool
	names       []string
	globals     []string
	groups      []string // a group is listed once for each Join
	links       map[PID]*conn
	monitors    map[Ref]*conn
	monitoredBy map[returnAddress]bool
	callers     map[returnAddress]bool // callers that wait for an answer
}

// PID returns the PID of the process (OTP: self/0).
func (p *Self) PID() PID { return p.pid }

// System returns the System in which the process runs.
func (p *Self) System() *System { return p.s }

// Go runs a function of this program as a process on this node. The process may run as long as the node, or as
// long as the Scope. So in an app, call Go on Start.Processes: the processes of Node.Processes outlive the app.
func (s *System) Go(run func(ctx context.Context, self *Self) error) (PID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkRoom(); err != nil {
		return PID{}, err
	}
	return s.start(function{run: Server(run)}, Payload{}, returnAddress{}).pid, nil
}

const processesMax = 262_144 // as in Erlang

// checkRoom returns an error if this node can't start another process.
func (s *System) checkRoom() error {
	switch {
	case s.closed:
		return ErrClosed
	case s.life.Err() != nil:
		return &ExitError{Shutdown}
	case len(s.procs) >= processesMax:
		return &ExitError{"system_limit"}
	}
	return nil
}

// start starts a process. The process can't act or end before mu is released, so the caller still
// has time to link it. resultTo is zero if nobody waits for the result.
func (s *System) start(f function, args Payload, resultTo returnAddress) *Self {
	s.lastSerial++
	p := &Self{
		s: s, pid: s.loopback.pid(s.lastSerial), box: newMailbox(cmp.Or(f.mailbox, s.opts.Mailbox)),
		links: map[PID]*conn{}, monitors: map[Ref]*conn{},
		monitoredBy: map[returnAddress]bool{}, callers: map[returnAddress]bool{},
	}
	p.ctx, p.cancel = context.WithCancelCause(s.ctx)
	s.procs[p.pid.Serial] = p
	s.running.Go(func() {
		result, err := p.run(p.ctx, f.run, args)
		p.reply(resultTo, result, err)
		reason := reasonOf(err)
		s.locked(func() { p.terminate(reason) })
	})
	return p
}

// run calls f and turns a panic into an error.
func (p *Self) run(ctx context.Context, f Func, args Payload) (result any, err error) {
	defer func() {
		if r := recover(); r != nil {
			p.s.opts.Logger.Error("panic in a process", "pid", p.pid.String(), "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
			err = &ExitError{Reason(fmt.Sprintf("panic: %v", r))}
		}
	}()
	return f(ctx, p, args)
}

// terminate ends the process, even if its function still runs, and tells its callers, links,
// monitors and groups.
func (p *Self) terminate(reason Reason) {
	if p.ended {
		return
	}
	p.ended = true
	p.box.clear()
	p.cancel(&ExitError{reason})
	delete(p.s.procs, p.pid.Serial)
	for _, name := range p.names {
		delete(p.s.names, name)
	}
	for t := range p.s.subscribers {
		p.subscribe(t, 0)
	}
	for ref := range p.monitors {
		p.demonitor(ref)
	}
	for caller := range p.callers {
		p.failCall(caller, failExit, reason)
	}
	for other, c := range p.links {
		p.removeLink(other)
		c.signal(frame{op: opExit, from: p.pid.Serial, to: other.Serial, text: string(reason)})
	}
	for by := range p.monitoredBy {
		by.conn.removeMonitored(by.ref)
		by.conn.signal(frame{op: opDown, ref: by.ref, text: string(reason)})
	}
	p.leaveAllGroups()
	p.releaseGlobals()
}

// Register gives the process a name on its node. Errors wrap ErrName, ErrNameTaken or ErrNoProc.
func (p *Self) Register(name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	switch {
	case p.ended:
		return ErrNoProc
	case p.s.names[name] != nil:
		return fmt.Errorf("%w: %s", ErrNameTaken, name)
	}
	p.s.names[name] = p
	p.names = append(p.names, name)
	return nil
}

// Unregister removes the name. It returns false if the process didn't have it.
func (p *Self) Unregister(name string) bool {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.s.names[name] != p {
		return false
	}
	delete(p.s.names, name)
	return removeFirst(&p.names, name)
}

// Whereis returns the process with a local name (OTP: whereis/1).
func (s *System) Whereis(name string) (PID, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.names[name]; p != nil {
		return p.pid, true
	}
	return PID{}, false
}

func removeFirst[T comparable](list *[]T, v T) bool {
	i := slices.Index(*list, v)
	if i >= 0 {
		*list = slices.Delete(*list, i, i+1)
	}
	return i >= 0
}
