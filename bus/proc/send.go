package proc

import (
	"context"
	"errors"
	"fmt"
)

// Msg is a message that was sent with Send.
type Msg struct {
	From PID // zero: the sender is not a process
	Payload
}

// Send sends v to a process. It blocks while connecting, and while too many messages are unacknowledged.
// A nil error doesn't mean that v has arrived, or that the process exists. Use Call to be sure.
//
// Errors: ErrNoConnection, ErrNotAllowed, ErrTooLarge, ErrPayload, ErrName, ErrNotRegistered for a
// Global, ErrClosed, the cause of ctx.
func (p *Self) Send(ctx context.Context, to Dest, v any) error {
	payload, err := p.encode(v)
	if err != nil {
		return err
	}
	return p.send(ctx, to, &frame{op: opSend, payload: payload})
}

// Send is like Self.Send, without a sender.
func (s *System) Send(ctx context.Context, to Dest, v any) error { return s.anonymous.Send(ctx, to, v) }

func (p *Self) send(ctx context.Context, to Dest, f *frame) error {
	c, err := p.address(ctx, to, f)
	if errors.Is(err, errEarlierRun) {
		return nil // sending to an ended process is not an error
	}
	if err != nil {
		return err
	}
	return c.send(ctx, f)
}

// errEarlierRun means that a PID is from before the last restart of its node.
var errEarlierRun error = &ExitError{NoProc}

// address writes the sender and the receiver into f. It returns the connection to the receiver.
func (p *Self) address(ctx context.Context, to Dest, f *frame) (*conn, error) {
	f.from = p.pid.Serial
	switch to := to.(type) {
	case Global:
		pid, err := p.s.WhereisGlobal(ctx, string(to))
		if err != nil {
			return nil, err
		}
		return p.address(ctx, pid, f)
	case Name:
		if err := CheckName(to.Name); err != nil {
			return nil, err
		}
		f.name = to.Name
		return p.s.connect(ctx, to.Node)
	case PID:
		if to.IsZero() {
			break
		}
		f.to = to.Serial
		c, err := p.s.connect(ctx, to.Node)
		if err == nil && c.runID != to.RunID {
			return nil, errEarlierRun
		}
		return c, err
	}
	return nil, fmt.Errorf("%w: %w", ErrNoProc, errPID)
}

func (s *System) receiver(f *frame) *Self {
	if f.to != 0 {
		return s.procs[f.to]
	}
	return s.names[f.name]
}

func (c *conn) onSend(f *frame) {
	p := c.s.receiver(f)
	if p == nil {
		c.s.stats.NoProcess++
		return
	}
	if crowded := p.deliver(Msg{c.pid(f.from), f.payload}); crowded {
		c.crowded = p.box
	}
}

// deliver puts m into the mailbox, and deals with the messages that don't fit.
func (p *Self) deliver(m Message) (crowded bool) {
	if p.ended {
		return false
	}
	dropped, crowded := p.box.put(m)
	for _, m := range dropped {
		p.s.stats.Dropped++
		if p.box.limit.Full == FullExit {
			p.terminate(MailboxFull)
		} else if r, ok := m.(*Request); ok {
			p.failCall(r.caller, failMailbox, "")
		}
	}
	return crowded
}

// Receive returns the oldest message. If there is none, it waits. The error is the cause of ctx, or
// an *ExitError if the process was told to end.
func (p *Self) Receive(ctx context.Context) (Message, error) { return p.ReceiveIf(ctx, nil) }

// ReceiveIf returns the oldest message that matches and leaves the others in the mailbox (OTP:
// selective receive).
func (p *Self) ReceiveIf(ctx context.Context, match func(Message) bool) (Message, error) {
	var next uint64
	for {
		if m := p.box.take(match, &next); m != nil {
			return m, nil
		}
		select {
		case <-p.box.wake:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-p.ctx.Done():
			return nil, context.Cause(p.ctx)
		}
	}
}
