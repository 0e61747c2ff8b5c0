package proc

import (
	"context"
	"errors"
)

// Ref identifies a monitor or a call within a node.
type Ref uint64

func (s *System) newRef() Ref { return Ref(s.lastRef.Add(1)) }

// Down says that a monitored process has ended (OTP: {'DOWN', …}). With the reason NoConnection the
// process may still be alive.
type Down struct {
	Ref    Ref
	Target Dest // as passed to Monitor
	Reason Reason
}

// Monitor makes this process receive a Down message when the target ends (OTP: monitor/2). If the target
// doesn't exist, the Down comes at once, with the reason NoProc. The reason is NoConnection if the
// target's node can't be reached before ctx ends.
func (p *Self) Monitor(ctx context.Context, target Dest) Ref {
	f := frame{op: opMonitor, ref: p.s.newRef()}
	c, err := p.address(ctx, target, &f)
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if err != nil || c.state == connClosed {
		p.deliver(Down{f.ref, target, unreachableReason(err)})
	} else if !p.ended {
		p.addMonitor(c, f.ref, target)
		c.signal(f)
	}
	return f.ref
}

func unreachableReason(err error) Reason {
	if errors.Is(err, ErrNotRegistered) || errors.Is(err, ErrNoProc) {
		return NoProc
	}
	return NoConnection
}

// Demonitor ends a monitor and removes its Down from the mailbox (OTP: demonitor(Ref, [flush])).
func (p *Self) Demonitor(ref Ref) {
	p.s.mu.Lock()
	active := p.demonitor(ref)
	p.s.mu.Unlock()
	if !active {
		isDown := func(m Message) bool { d, ok := m.(Down); return ok && d.Ref == ref }
		p.box.take(isDown, new(uint64))
	}
}

// monitor is what the monitoring node stores about a monitor.
type monitor struct {
	by     *Self
	target Dest
}

func (p *Self) addMonitor(c *conn, ref Ref, target Dest) {
	p.monitors[ref] = c
	c.monitors[ref] = monitor{p, target}
}

func (p *Self) demonitor(ref Ref) (wasActive bool) {
	c := p.monitors[ref]
	if c != nil {
		delete(p.monitors, ref)
		delete(c.monitors, ref)
		c.signal(frame{op: opDemonitor, ref: ref})
	}
	return c != nil
}

func (c *conn) deliverDown(ref Ref, reason Reason) {
	if m, ok := c.monitors[ref]; ok {
		delete(m.by.monitors, ref)
		delete(c.monitors, ref)
		m.by.deliver(Down{ref, m.target, reason})
	}
}

// addMonitored records that a process at the other end of the connection monitors the local process p. A
// nil p means that no such process exists, so addMonitored answers with opDown at once.
func (c *conn) addMonitored(ref Ref, p *Self) {
	if p == nil {
		c.signal(frame{op: opDown, ref: ref, text: string(NoProc)})
		return
	}
	c.monitored[ref] = p
	p.monitoredBy[returnAddress{c, ref}] = true
}

func (c *conn) removeMonitored(ref Ref) {
	if p := c.monitored[ref]; p != nil {
		delete(c.monitored, ref)
		delete(p.monitoredBy, returnAddress{c, ref})
	}
}

// topic is what MonitorNodes or MonitorGroup subscribes to. Only one field is set.
type topic struct {
	nodes NodeType
	group string
}

// subscribe sets how many copies of each message about the topic the process gets. Zero unsubscribes.
func (p *Self) subscribe(t topic, copies int) {
	all := p.s.subscribers
	switch {
	case copies <= 0 || p.ended:
		delete(all[t], p)
		if len(all[t]) == 0 {
			delete(all, t)
		}
	case all[t] == nil:
		all[t] = map[*Self]int{p: copies}
	default:
		all[t][p] = copies
	}
}

func (s *System) publish(t topic, m Message) {
	for p, copies := range s.subscribers[t] {
		for range copies {
			p.deliver(m)
		}
	}
}
