package proc

import (
	"context"
	"fmt"

	"github.com/regent/regent/policy/node"
)

// Caller is a sender: a System, or a process by its Self.
type Caller interface {
	caller() (*System, *process)
}

func (s *System) caller() (*System, *process) { return s, nil }
func (p *Self) caller() (*System, *process)   { return p.s, p.p }

// errEnded returns an error if the process has ended, even though its function still runs.
func (p *process) errEnded() error {
	if p != nil && p.ctx.Err() != nil {
		return context.Cause(p.ctx)
	}
	return nil
}

func pidOf(p *process) PID {
	if p == nil {
		return PID{}
	}
	return p.pid
}

// Send sends v to a process. It waits for a connection, and while too many frames are
// unacknowledged. A nil error means that v was sent, not that it has arrived. Use Call to be sure.
//
// Errors: ErrNoConnection, ErrNotAllowed, ErrTooLarge, ErrPayload, ErrName, ErrNotRegistered for a
// Global, ErrClosed, the cause of ctx.
func (s *System) Send(ctx context.Context, to Dest, v any) error { return send(ctx, s, to, v) }

// Send is like System.Send, with this process as the sender. Messages to the same process arrive in
// the order in which they were sent.
func (p *Self) Send(ctx context.Context, to Dest, v any) error { return send(ctx, p, to, v) }

func send(ctx context.Context, by Caller, to Dest, v any) error {
	s, p := by.caller()
	if err := p.errEnded(); err != nil {
		return err
	}
	payload, err := s.codecs.encode(v)
	if err != nil {
		return err
	}
	t, err := s.resolve(ctx, to)
	switch {
	case err != nil:
		return err
	case t.conn != s.local && t.gone:
		return nil // no error, as for any process that has ended
	case t.conn != s.local:
		return t.conn.send(ctx, &frame{kind: kindSend, from: pidOf(p).Serial, to: t.to, name: t.name, payload: payload})
	}
	if q := s.localProcess(t); q != nil {
		s.deliver(q, Msg{pidOf(p), payload.clone()})
	} else {
		s.counts.noProcess.Add(1)
	}
	return nil
}

// Request is a call that waits for an answer. If the process ends without an answer, the caller
// gets its exit reason.
type Request struct {
	From PID // zero: the caller is not a process
	Payload

	key  callKey
	proc *process
}

func (*Request) isMessage() {}

// Reply answers the call. Only the first answer counts. Reply waits like Send, until the called
// process has to end at the latest.
func (r *Request) Reply(v any) {
	if r.proc.box.claimAnswer(r.key) {
		r.proc.s.reply(r.proc.ctx, r.key, v, nil)
	}
}

// Fail answers the call with an error. The caller gets a *RemoteError with its text.
func (r *Request) Fail(err error) {
	if r.proc.box.claimAnswer(r.key) {
		r.proc.s.reply(r.proc.ctx, r.key, nil, &RemoteError{err.Error()})
	}
}

// Call sends a request to a process and waits for the answer (OTP: gen_server:call/3). Without a
// deadline in ctx it waits as long as the process and its node exist.
//
// Errors:
//   - *ExitError: the process ended first. With the reason NoProc (errors.Is ErrNoProc) nothing was
//     done.
//   - ErrNoConnection: the node is gone. The request may have been done.
//   - ErrMailboxFull, *RemoteError, and the errors of Send.
//   - The cause of ctx. The request may have been done.
func Call[R any](ctx context.Context, by Caller, to Dest, v any) (R, error) {
	var r R
	payload, err := CallPayload(ctx, by, to, v)
	if err != nil {
		return r, err
	}
	err = payload.Decode(&r)
	return r, err
}

// CallPayload is like Call but doesn't decode the answer.
func CallPayload(ctx context.Context, by Caller, to Dest, v any) (Payload, error) {
	s, p := by.caller()
	if err := p.errEnded(); err != nil {
		return Payload{}, err
	}
	payload, err := s.codecs.encode(v)
	if err != nil {
		return Payload{}, err
	}
	t, err := s.resolve(ctx, to)
	switch {
	case err != nil:
		return Payload{}, err
	case t.gone:
		return Payload{}, &ExitError{NoProc}
	}
	ref := s.refs.Add(1)
	wait, err := t.conn.expect(ref)
	if err != nil {
		return Payload{}, err
	}
	if t.conn == s.local {
		s.request(callKey{s.local, ref}, s.localProcess(t), pidOf(p), payload.clone())
	} else if err := t.conn.send(ctx, &frame{kind: kindCall, ref: ref, from: pidOf(p).Serial, to: t.to, name: t.name, payload: payload}); err != nil {
		t.conn.forget(ref)
		return Payload{}, err
	}
	a, err := s.await(ctx, p, t.conn, ref, wait)
	if err != nil {
		s.abandon(t, ref)
		return Payload{}, err
	}
	return a.payload, a.err
}

// await waits for the answer to a call. It returns an error only if the waiting ended early.
func (s *System) await(ctx context.Context, p *process, c *conn, ref uint64, wait *pending) (answer, error) {
	var ended <-chan struct{}
	if p != nil {
		ended = p.ctx.Done()
	}
	select {
	case a := <-wait.done:
		return a, nil
	case <-ctx.Done():
	case <-ended:
	}
	if !c.forget(ref) {
		select {
		case a := <-wait.done: // the answer came at the same moment
			return a, nil
		default:
		}
	}
	if ctx.Err() != nil {
		return answer{}, context.Cause(ctx)
	}
	return answer{}, context.Cause(p.ctx)
}

// abandon tells the called process that nobody waits for the answer any more.
func (s *System) abandon(t target, ref uint64) {
	if t.conn != s.local {
		t.conn.push(&frame{kind: kindForget, ref: ref, to: t.to, name: t.name})
	} else if q := s.localProcess(t); q != nil {
		q.box.claimAnswer(callKey{s.local, ref})
	}
}

// Apply runs a function on a node, in its own process, and waits for the result (OTP: erpc:call/5).
// If ctx ends first, the function continues.
//
// Errors: ErrNoFunction; *RemoteError if the function returned an error; *ExitError if its process
// was ended; otherwise as for Call.
func Apply[R any](ctx context.Context, by Caller, n node.Name, function string, args any) (R, error) {
	var r R
	payload, err := ApplyPayload(ctx, by, n, function, args)
	if err != nil {
		return r, err
	}
	err = payload.Decode(&r)
	return r, err
}

// ApplyPayload is like Apply but doesn't decode the result.
func ApplyPayload(ctx context.Context, by Caller, n node.Name, function string, args any) (Payload, error) {
	a, err := ask(ctx, by, n, &frame{kind: kindApply, name: function}, args, nil)
	return a.payload, err
}

// ask sends a frame and waits for its answer. before runs just before the frame is sent.
func ask(ctx context.Context, by Caller, n node.Name, f *frame, args any, before func(*conn, uint64, *pending) error) (answer, error) {
	s, p := by.caller()
	if err := p.errEnded(); err != nil {
		return answer{}, err
	}
	if err := CheckName(f.name); err != nil {
		return answer{}, err
	}
	var err error
	if f.payload, err = s.codecs.encode(args); err != nil {
		return answer{}, err
	}
	c, err := s.connect(ctx, n)
	if err != nil {
		return answer{}, err
	}
	f.ref, f.from = s.refs.Add(1), pidOf(p).Serial
	wait, err := c.expect(f.ref)
	if err == nil && before != nil {
		err = before(c, f.ref, wait)
	}
	if err != nil {
		c.forget(f.ref)
		return answer{}, err
	}
	if c == s.local {
		f.payload = f.payload.clone()
		s.spawnHere(c, f)
	} else if err := c.send(ctx, f); err != nil {
		c.forget(f.ref)
		return answer{}, err
	}
	a, err := s.await(ctx, p, c, f.ref, wait)
	if err != nil {
		return answer{}, err
	}
	a.conn = c
	return a, a.err
}

// SpawnOption is an option of Self.Spawn.
type SpawnOption func(*spawnOptions)

type spawnOptions struct {
	link    bool
	monitor *Ref
}

// Linked links the new process with its creator (OTP: spawn_link).
func Linked() SpawnOption { return func(o *spawnOptions) { o.link = true } }

// Monitored monitors the new process and stores the reference in ref (OTP: spawn_monitor).
func Monitored(ref *Ref) SpawnOption { return func(o *spawnOptions) { o.monitor = ref } }

// Spawn starts a function on a node as a new process and returns its PID. It doesn't wait for its
// end. Links and monitors exist before the function starts.
//
// Errors: ErrNoFunction; *ExitError if the node has too many processes; otherwise as for Call.
func (p *Self) Spawn(ctx context.Context, n node.Name, function string, args any, opts ...SpawnOption) (PID, error) {
	var o spawnOptions
	for _, opt := range opts {
		opt(&o)
	}
	return spawn(ctx, p, n, function, args, o)
}

// Spawn is like Self.Spawn, but without links and monitors.
func (s *System) Spawn(ctx context.Context, n node.Name, function string, args any) (PID, error) {
	return spawn(ctx, s, n, function, args, spawnOptions{})
}

func spawn(ctx context.Context, by Caller, n node.Name, function string, args any, o spawnOptions) (PID, error) {
	s, p := by.caller()
	f := &frame{kind: kindSpawn, name: function}
	if o.link {
		f.flags |= flagLink
	}
	if o.monitor != nil {
		f.flags |= flagMonitor
	}
	before := func(c *conn, ref uint64, wait *pending) error {
		if o.monitor != nil {
			*o.monitor = Ref(ref)
			if !s.addMonitor(&monitor{ref: ref, by: p, conn: c}) {
				return fmt.Errorf("%w: %s", ErrNoConnection, c.node)
			}
		}
		// Set the PID before the next frame is handled: that frame may already be about the new
		// process.
		wait.spawned = func(serial uint64) {
			pid := PID{c.node, c.runID, serial}
			s.mu.Lock()
			defer s.mu.Unlock()
			if m := s.monitors[ref]; m != nil {
				m.target = pid
			}
			if o.link && !p.dead {
				s.addLink(p, pid, c)
			}
		}
		return nil
	}
	a, err := ask(ctx, by, n, f, args, before)
	if err != nil {
		if o.monitor != nil {
			(&Self{s, p}).Demonitor(*o.monitor) // Spawn returns an error, so no Down is needed
		}
		return PID{}, err
	}
	return PID{a.conn.node, a.conn.runID, a.pid}, nil
}
