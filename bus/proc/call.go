package proc

import (
	"context"
	"errors"

	"github.com/regent/regent/policy/node"
)

// Caller is the sender of a Call or Apply. Pass the *Self inside a process, and the *System anywhere
// else.
type Caller interface{ process() *Self }

func (s *System) process() *Self { return s.anonymous }
func (p *Self) process() *Self   { return p }

// Call sends a Request to a process and waits for the answer (OTP: gen_server:call/3). Without a
// deadline in ctx it waits as long as the process and its node exist.
//
// Errors:
//   - *ExitError: the process ended first. If the error is ErrNoProc, nothing was done.
//   - ErrNoConnection or the cause of ctx: the request may have been done.
//   - ErrMailboxFull, *RemoteError, and the errors of Send.
func Call[R any](ctx context.Context, by Caller, to Dest, v any) (R, error) {
	return decode[R](by.process().ask(ctx, to, &frame{op: opCall}, v))
}

// Apply runs a function on a node, in its own process, and waits for the result (OTP: erpc:call/5).
// If ctx ends first, the function continues. Errors: ErrNoFunction, and those of Call.
func Apply[R any](ctx context.Context, by Caller, n node.Name, function string, args any) (R, error) {
	return decode[R](by.process().ask(ctx, Name{function, n}, &frame{op: opApply}, args))
}

func decode[R any](a answer) (r R, err error) {
	if a.err != nil {
		return r, a.err
	}
	return As[R](a.payload)
}

// SpawnOption is an option of Self.Spawn.
type SpawnOption struct {
	flag flags
	ref  *Ref
}

// Linked links the new process with its creator (OTP: spawn_link).
func Linked() SpawnOption { return SpawnOption{flag: flagLink} }

// Monitored monitors the new process and stores the reference in ref (OTP: spawn_monitor).
func Monitored(ref *Ref) SpawnOption { return SpawnOption{flagMonitor, ref} }

// Spawn starts a function on a node as a new process. Links and monitors exist before the process
// can end. Errors: ErrNoFunction, *ExitError if the node has too many processes, and those of Call.
func (p *Self) Spawn(ctx context.Context, n node.Name, function string, args any, opts ...SpawnOption) (PID, error) {
	f := frame{op: opSpawn}
	for _, o := range opts {
		f.flags |= o.flag
	}
	a := p.ask(ctx, Name{function, n}, &f, args)
	for _, o := range opts {
		if o.ref != nil {
			*o.ref = f.ref
		}
	}
	return a.spawned, a.err
}

// Spawn is like Self.Spawn, without links and monitors.
func (s *System) Spawn(ctx context.Context, n node.Name, function string, args any) (PID, error) {
	return s.anonymous.Spawn(ctx, n, function, args)
}

// call is a Call, Apply or Spawn that waits for its answer.
type call struct {
	by     *Self
	flags  flags
	done   chan struct{} // closed when answer is set
	answer answer
}

type answer struct {
	payload Payload
	spawned PID
	err     error
}

// ask sends the frame with v as its payload, and waits for the answer.
func (p *Self) ask(ctx context.Context, to Dest, f *frame, v any) answer {
	payload, err := p.encode(v)
	if err != nil {
		return answer{err: err}
	}
	c, err := p.address(ctx, to, f)
	if err != nil {
		return answer{err: err}
	}
	f.ref, f.payload = p.s.newRef(), payload
	call := &call{by: p, flags: f.flags, done: make(chan struct{})}
	p.s.locked(func() { c.calls[f.ref] = call })
	if err := p.s.sendCall(ctx, c, f); err != nil {
		p.s.locked(func() { delete(c.calls, f.ref) })
		return answer{err: err}
	}
	select {
	case <-call.done:
	case <-ctx.Done():
		p.s.locked(func() { c.abandon(f, context.Cause(ctx)) })
	case <-p.ctx.Done():
		p.s.locked(func() { c.abandon(f, context.Cause(p.ctx)) })
	}
	return call.answer
}

// finish ends a call. It returns false if the call has ended already.
func (c *conn) finish(ref Ref, a answer) bool {
	call := c.calls[ref]
	if call != nil {
		delete(c.calls, ref)
		call.answer = a
		close(call.done)
	}
	return call != nil
}

// abandon ends the call that f began, and tells the other side that nobody waits any more.
func (c *conn) abandon(f *frame, err error) {
	switch {
	case !c.finish(f.ref, answer{err: err}):
	case f.op == opCall:
		c.signal(frame{op: opForget, ref: f.ref, to: f.to, name: f.name})
	case f.flags&flagMonitor != 0:
		c.signal(frame{op: opDemonitor, ref: f.ref})
	}
}

// onSpawned handles the answer to a Spawn. It adds the requested link and monitor before it wakes the
// caller, because the very next frame may report that the new process has ended.
func (c *conn) onSpawned(f *frame) {
	call, pid := c.calls[f.ref], c.pid(f.to)
	if call == nil || call.by.ended {
		return
	}
	if call.flags&flagLink != 0 {
		call.by.addLink(c, pid)
	}
	if call.flags&flagMonitor != 0 {
		call.by.addMonitor(c, f.ref, pid)
	}
	c.finish(f.ref, answer{spawned: pid})
}

// returnAddress says where to send the answer to a call, or the Down message for a monitor.
type returnAddress struct {
	conn *conn
	ref  Ref // chosen by the other side
}

func (a returnAddress) fail(why failure, text Reason) {
	a.conn.signal(frame{op: opFail, ref: a.ref, failure: why, text: string(text)})
}

// onSpawn starts a process in the scope of s, for opSpawn or opApply.
func (c *conn) onSpawn(s *System, f *frame) {
	caller := returnAddress{c, f.ref}
	function, ok := c.s.functions[f.name]
	if !ok {
		caller.fail(failNoFunction, Reason(f.name))
		return
	} else if err := s.checkRoom(); err != nil {
		caller.fail(failExit, reasonOf(err))
		return
	}
	if f.op == opApply {
		s.start(function, f.payload, caller).callers[caller] = true
		return
	}
	p := s.start(function, f.payload, returnAddress{})
	if f.flags&flagLink != 0 {
		p.addLink(c, c.pid(f.from))
	}
	if f.flags&flagMonitor != 0 {
		c.addMonitored(f.ref, p)
	}
	c.signal(frame{op: opSpawned, ref: f.ref, to: p.pid.Serial})
}

func (c *conn) onCall(f *frame) {
	caller, p := returnAddress{c, f.ref}, c.s.receiver(f)
	if p == nil {
		caller.fail(failExit, NoProc)
		return
	}
	p.callers[caller] = true
	p.deliver(&Request{From: c.pid(f.from), Payload: f.payload, caller: caller, to: p})
}

// Request is the message of a Call. If the process ends without an answer, the caller gets the exit
// reason.
type Request struct {
	From PID // zero: the caller is not a process
	Payload

	caller returnAddress
	to     *Self
}

// Reply answers the call. Later answers are ignored. Reply may block, like Send.
func (r *Request) Reply(v any) { r.to.reply(r.caller, v, nil) }

// Fail answers the call with an error. The caller gets a *RemoteError with the same text.
func (r *Request) Fail(err error) { r.to.reply(r.caller, nil, &RemoteError{err.Error()}) }

// reply sends the answer if the caller is still waiting. It locks System.mu.
func (p *Self) reply(caller returnAddress, v any, err error) {
	p.s.mu.Lock()
	waits := p.callers[caller]
	delete(p.callers, caller)
	p.s.mu.Unlock()
	if !waits {
		return
	}
	f := frame{op: opReply, ref: caller.ref}
	if err == nil {
		f.payload, err = p.encode(v)
	}
	if err == nil {
		err = caller.conn.send(p.ctx, &f)
	}
	text := reasonOf(err)
	if _, exited := errors.AsType[*ExitError](err); exited {
		p.s.locked(func() { caller.fail(failExit, text) })
	} else if err != nil {
		p.s.locked(func() { caller.fail(failError, text) })
	}
}

// failCall sends an error to a caller that still waits.
func (p *Self) failCall(caller returnAddress, why failure, text Reason) {
	if p.callers[caller] {
		delete(p.callers, caller)
		caller.fail(why, text)
	}
}
