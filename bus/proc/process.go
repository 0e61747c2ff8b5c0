package proc

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
)

// Func is the function of a process. It must return when its context ends. If the process was
// spawned, the error becomes its exit reason. Apply returns the result or the error to its caller.
type Func func(ctx context.Context, self *Self, args Payload) (any, error)

// Function returns a Func for a function with typed argument and result. If the argument can't be
// decoded into A, the Func returns an error.
func Function[A, R any](f func(ctx context.Context, self *Self, args A) (R, error)) Func {
	return func(ctx context.Context, self *Self, args Payload) (any, error) {
		a, err := As[A](args)
		if err != nil {
			return nil, fmt.Errorf("bad argument: %w", err)
		}
		return f(ctx, self, a)
	}
}

// Server returns a Func without argument and result. It runs until run returns.
func Server(run func(ctx context.Context, self *Self) error) Func {
	return func(ctx context.Context, self *Self, _ Payload) (any, error) { return nil, run(ctx, self) }
}

// function is a registered Func.
type function struct {
	run     Func
	mailbox Mailbox
}

// process is a running process. System.mu guards the fields from dead on.
type process struct {
	s      *System
	pid    PID
	box    *mailbox
	ctx    context.Context
	cancel context.CancelCauseFunc
	trap   atomic.Bool

	dead        bool
	names       []string
	globals     []string
	links       map[PID]*conn
	monitoredBy map[callKey]struct{}
	monitors    map[uint64]struct{}
}

// callKey identifies a call or a monitor from elsewhere: its connection, and its number on the
// other side.
type callKey struct {
	conn *conn
	ref  uint64
}

// processesMax is the largest number of processes of a system, as in Erlang.
const processesMax = 262_144

// errSystemLimit: the system has processesMax processes.
var errSystemLimit = &ExitError{"system_limit"}

// Handle registers a function by name, so that all nodes can spawn and apply it. m limits the
// mailboxes of its processes; the zero Mailbox means the system's default. Errors wrap ErrName or
// ErrNameTaken.
func (s *System) Handle(name string, f Func, m Mailbox) error {
	if err := CheckName(name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, taken := s.functions[name]; taken {
		return fmt.Errorf("%w: function %s", ErrNameTaken, name)
	}
	if m == (Mailbox{}) {
		m = s.mailbox
	}
	s.functions[name] = function{f, m}
	return nil
}

// Go runs a function of this program as a process on this node.
func (s *System) Go(run func(ctx context.Context, self *Self) error) (PID, error) {
	p, err := s.newProcess(s.mailbox)
	if err != nil {
		return PID{}, err
	}
	s.start(p, Server(run), Payload{}, nil)
	return p.pid, nil
}

func (s *System) newProcess(m Mailbox) (*process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, ErrClosed
	case len(s.procs) >= processesMax:
		return nil, errSystemLimit
	}
	s.serial++
	p := &process{
		s: s, pid: PID{s.self, s.runID, s.serial}, box: newMailbox(m, &s.counts.dropped),
		links: map[PID]*conn{}, monitoredBy: map[callKey]struct{}{}, monitors: map[uint64]struct{}{},
	}
	p.ctx, p.cancel = context.WithCancelCause(s.ctx)
	s.procs[s.serial] = p
	s.work.Add(1)
	return p, nil
}

// start runs the function of a process. If key is not nil, the result answers that call.
func (s *System) start(p *process, f Func, args Payload, key *callKey) {
	go func() {
		defer s.work.Done()
		defer p.cancel(nil)
		result, err := s.run(p, f, args)
		if key != nil && p.box.claimAnswer(*key) {
			s.reply(p.ctx, *key, result, err)
		}
		s.terminate(p, reasonOf(err))
	}()
}

// run runs f. A panic becomes an error, and the log gets its stack.
func (s *System) run(p *process, f Func, args Payload) (result any, err error) {
	defer func() {
		if r := recover(); r != nil {
			s.log.Error("panic in a process", "pid", p.pid.String(), "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
			err = &ExitError{cleanReason(Reason(fmt.Sprintf("panic: %v", r)))}
		}
	}()
	return f(p.ctx, &Self{s, p}, args)
}

// reply answers a call with a value or an error.
func (s *System) reply(ctx context.Context, key callKey, v any, err error) {
	var payload Payload
	if err == nil {
		payload, err = s.codecs.encode(v)
	}
	if err == nil && key.conn == s.local {
		s.local.answer(key.ref, answer{payload: payload.clone()})
		return
	}
	if err == nil {
		err = key.conn.send(ctx, &frame{kind: kindReply, ref: key.ref, payload: payload})
		if !errors.Is(err, ErrTooLarge) {
			return // sent, or the connection has ended and the call has failed with it
		}
	}
	if exit, ok := errors.AsType[*ExitError](err); ok {
		s.failCall(key, failExit, string(exit.Reason))
		return
	}
	s.failCall(key, failError, string(cleanReason(Reason(err.Error()))))
}

// onSpawn handles kindSpawn and kindApply from another node.
func (s *System) onSpawn(c *conn, f *frame) { s.spawnHere(c, f) }

func (s *System) spawnHere(c *conn, f *frame) {
	key := callKey{c, f.ref}
	s.mu.RLock()
	fn, ok := s.functions[f.name]
	s.mu.RUnlock()
	if !ok {
		s.failCall(key, failNoFunction, f.name)
		return
	}
	p, err := s.newProcess(fn.mailbox)
	if err != nil {
		s.failCall(key, failExit, string(reasonOf(err)))
		return
	}
	if f.kind == kindApply {
		p.box.owe(key)
		s.start(p, fn.run, f.payload, &key)
		return
	}
	s.mu.Lock()
	if from := c.sender(f); f.flags&flagLink != 0 && !from.IsZero() {
		s.addLink(p, from, c)
	}
	if f.flags&flagMonitor != 0 {
		p.monitoredBy[key] = struct{}{}
		if c != s.local && c.monitored != nil {
			c.monitored[f.ref] = p
		}
	}
	s.mu.Unlock()
	if c == s.local {
		s.local.answer(f.ref, answer{pid: p.pid.Serial})
	} else {
		c.push(&frame{kind: kindSpawned, ref: f.ref, to: p.pid.Serial})
	}
	s.start(p, fn.run, f.payload, nil)
}

// terminate ends a process, even if its function still runs. Only the first call has an effect.
func (s *System) terminate(p *process, reason Reason) {
	s.mu.Lock()
	if p.dead {
		s.mu.Unlock()
		return
	}
	p.dead = true
	delete(s.procs, p.pid.Serial)
	for _, n := range p.names {
		delete(s.names, n)
	}
	delete(s.observers, p)
	links, monitoredBy := p.links, p.monitoredBy
	p.links, p.monitoredBy = nil, nil
	for pid, c := range links {
		if c == s.local {
			if q := s.procs[pid.Serial]; q != nil {
				delete(q.links, p.pid)
			}
		} else if c.links != nil {
			delete(c.links, link{p.pid.Serial, pid.Serial})
		}
	}
	for key := range monitoredBy {
		delete(key.conn.monitored, key.ref)
	}
	remote := s.removeMonitors(p)
	globals := p.globals
	s.mu.Unlock()

	p.cancel(&ExitError{reason})
	for _, key := range p.box.close() {
		s.failCall(key, failExit, string(reason))
	}
	for pid, c := range links {
		if c != s.local {
			c.push(&frame{kind: kindExit, from: p.pid.Serial, to: pid.Serial, text: string(reason)})
		} else if q := s.processOf(pid.Serial, ""); q != nil {
			s.exitSignal(q, p.pid, reason, false)
		}
	}
	for key := range monitoredBy {
		s.sendDown(key, reason)
	}
	for _, m := range remote {
		m.conn.push(&frame{kind: kindUnwatch, ref: m.ref})
	}
	s.groups.processGone(s, p.pid)
	for _, name := range globals {
		s.releaseGlobal(name, p.pid)
	}
}

// exitSignal handles the end of a linked process. direct: somebody called Exit instead.
func (s *System) exitSignal(p *process, from PID, reason Reason, direct bool) {
	switch {
	case direct && reason == Kill:
		s.terminate(p, Killed)
	case p.trap.Load():
		s.deliver(p, ExitSignal{from, reason})
	case reason == Normal:
	default:
		s.terminate(p, reason)
	}
}

// ExitSignal is a message to a process that traps exits: a linked process has ended, or somebody
// has called Exit (OTP: {'EXIT', From, Reason}).
type ExitSignal struct {
	From   PID
	Reason Reason
}

func (ExitSignal) isMessage() {}

// Self lets a process act: send, receive, link and so on. Only the function of the process may use
// it.
type Self struct {
	s *System
	p *process
}

// PID returns the PID of the process (OTP: self/0).
func (p *Self) PID() PID { return p.p.pid }

// System returns the system in which the process runs.
func (p *Self) System() *System { return p.s }

// Receive returns the oldest message. If there is none, it waits. The error is the cause of ctx, or
// an *ExitError if the process was told to end.
func (p *Self) Receive(ctx context.Context) (Message, error) { return p.ReceiveIf(ctx, nil) }

// ReceiveIf returns the oldest message that matches and leaves the others in the mailbox (OTP:
// selective receive).
func (p *Self) ReceiveIf(ctx context.Context, match func(Message) bool) (Message, error) {
	if ctx == p.p.ctx {
		return p.p.box.pick(ctx, match)
	}
	ctx, cancel := p.bound(ctx)
	defer cancel()
	return p.p.box.pick(ctx, match)
}

// bound returns a context that also ends with the process.
func (p *Self) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(p.p.ctx, func() { cancel(context.Cause(p.p.ctx)) })
	return ctx, func() { stop(); cancel(nil) }
}

// TrapExit(true) turns the end of a linked process into an ExitSignal message. Otherwise this
// process ends too (OTP: process_flag(trap_exit, Bool)).
func (p *Self) TrapExit(trap bool) { p.p.trap.Store(trap) }

// Register gives the process a name on its node. Errors wrap ErrName, ErrNameTaken or ErrNoProc.
func (p *Self) Register(name string) error { return p.s.register(name, p.p) }

// Unregister removes the name. It returns false if the process didn't have it.
func (p *Self) Unregister(name string) bool {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.s.names[name] != p.p {
		return false
	}
	delete(p.s.names, name)
	p.p.names = slices.DeleteFunc(p.p.names, func(n string) bool { return n == name })
	return true
}

func (s *System) register(name string, p *process) error {
	if err := CheckName(name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case p.dead:
		return ErrNoProc
	case s.names[name] != nil:
		return fmt.Errorf("%w: %s", ErrNameTaken, name)
	}
	s.names[name] = p
	p.names = append(p.names, name)
	return nil
}

// Whereis returns the process with a local name (OTP: whereis/1).
func (s *System) Whereis(name string) (PID, bool) {
	if p := s.processOf(0, name); p != nil {
		return p.pid, true
	}
	return PID{}, false
}

// target is a resolved destination: a connection, and a process or a name on its other side.
type target struct {
	conn *conn
	to   uint64
	name string
	gone bool // the process belongs to an earlier run of its node
}

// resolve finds the connection and the process for a destination. It connects if necessary.
func (s *System) resolve(ctx context.Context, to Dest) (target, error) {
	switch d := to.(type) {
	case Global:
		pid, err := s.WhereisGlobal(ctx, string(d))
		if err != nil {
			return target{}, err
		}
		return s.resolve(ctx, pid)
	case Name:
		if err := CheckName(d.Name); err != nil {
			return target{}, err
		}
		c, err := s.connect(ctx, d.Node)
		return target{conn: c, name: d.Name}, err
	case PID:
		if d.IsZero() {
			return target{}, fmt.Errorf("%w: %w", ErrNoProc, ErrPID)
		}
		c, err := s.connect(ctx, d.Node)
		if err != nil {
			return target{}, err
		}
		return target{conn: c, to: d.Serial, gone: d.RunID != c.runID}, nil
	}
	return target{}, fmt.Errorf("%w: %T is no destination", ErrNoProc, to)
}

func (s *System) localProcess(t target) *process {
	if t.gone {
		return nil
	}
	return s.processOf(t.to, t.name)
}

// addLink stores a link. It returns false if the connection has ended. The caller must hold mu.
func (s *System) addLink(p *process, other PID, c *conn) bool {
	if c != s.local {
		if c.links == nil {
			return false
		}
		c.links[link{p.pid.Serial, other.Serial}] = struct{}{}
	}
	p.links[other] = c
	return true
}
