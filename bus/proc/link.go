package proc

import "context"

// ExitSignal is a message to a process that traps exits: a linked process has ended, or somebody
// has called Exit (OTP: {'EXIT', From, Reason}).
type ExitSignal struct {
	From   PID
	Reason Reason
}

// TrapExit sets whether exit signals become messages. Otherwise they end the process, unless their
// reason is Normal (OTP: process_flag(trap_exit, Bool)).
func (p *Self) TrapExit(trap bool) { p.s.locked(func() { p.trapExit = trap }) }

// Exit sends an exit signal (OTP: exit/2). Nobody can trap Kill. Errors are those of Send.
func (p *Self) Exit(ctx context.Context, to PID, reason Reason) error {
	return p.send(ctx, to, &frame{op: opExit, flags: flagDirect, text: string(cleanReason(string(reason)))})
}

// Exit is like Self.Exit, without a sender.
func (s *System) Exit(ctx context.Context, to PID, reason Reason) error {
	return s.anonymous.Exit(ctx, to, reason)
}

// Link links two processes: if one ends, the other gets an exit signal (OTP: link/1). The caller also gets
// the signal if the other process doesn't exist or can't be reached.
func (p *Self) Link(ctx context.Context, other PID) {
	f := frame{op: opLink}
	c, err := p.address(ctx, other, &f)
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	switch {
	case p.ended || other == p.pid || p.links[other] != nil:
	case err != nil || c.state == connClosed:
		p.exitSignal(other, unreachableReason(err))
	default:
		p.addLink(c, other)
		c.signal(f)
	}
}

// Unlink removes a link.
func (p *Self) Unlink(other PID) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if c := p.removeLink(other); c != nil {
		c.signal(frame{op: opUnlink, from: p.pid.Serial, to: other.Serial})
	}
}

// link is one side of a link. The other process stores the opposite side.
type link struct {
	here  *Self
	other PID
}

func (p *Self) addLink(c *conn, other PID) {
	if !other.IsZero() {
		p.links[other] = c
		c.links[link{p, other}] = true
	}
}

// removeLink returns the connection of the link, or nil if there was no link.
func (p *Self) removeLink(other PID) *conn {
	c := p.links[other]
	if c != nil {
		delete(p.links, other)
		delete(c.links, link{p, other})
	}
	return c
}

func (c *conn) onLink(f *frame) {
	if p := c.s.procs[f.to]; p != nil {
		p.addLink(c, c.pid(f.from))
	} else {
		c.signal(frame{op: opExit, from: f.to, to: f.from, text: string(NoProc)})
	}
}

func (c *conn) onExit(f *frame) {
	p, from, reason := c.s.procs[f.to], c.pid(f.from), cleanReason(f.text)
	switch direct := f.flags&flagDirect != 0; {
	case p == nil:
	case direct && reason == Kill:
		p.terminate(Killed)
	case direct && reason == Normal && from == p.pid:
		p.terminate(Normal)
	case direct || p.removeLink(from) != nil:
		p.exitSignal(from, reason)
	}
}

func (p *Self) exitSignal(from PID, reason Reason) {
	if p.trapExit {
		p.deliver(ExitSignal{from, reason})
	} else if reason != Normal {
		p.terminate(reason)
	}
}
