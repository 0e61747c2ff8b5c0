package proc

import (
	"context"
	"errors"
)

// Ref identifies a monitor within a node.
type Ref uint64

// Down tells that a monitored process has ended (OTP: {'DOWN', …}). With the reason NoConnection
// the process may still be alive, but its node can't be reached.
type Down struct {
	Ref    Ref
	Target Dest // as passed to Monitor
	Reason Reason
}

func (Down) isMessage() {}

// monitor is what the monitoring process knows of a monitor. System.mu guards target.
type monitor struct {
	ref    uint64
	by     *process
	target Dest
	conn   *conn
}

// fire delivers the Down. The caller must have removed m from the tables of the system before.
func (m *monitor) fire(r Reason) {
	s := m.by.s
	s.mu.RLock()
	target := m.target
	s.mu.RUnlock()
	s.deliver(m.by, Down{Ref(m.ref), target, r})
}

// addMonitor stores m. It returns false if the connection or the process has ended.
func (s *System) addMonitor(m *monitor) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.by.dead || m.conn != s.local && m.conn.monitors == nil {
		return false
	}
	s.monitors[m.ref] = m
	m.by.monitors[m.ref] = struct{}{}
	if m.conn != s.local {
		m.conn.monitors[m.ref] = struct{}{}
	}
	return true
}

// removeMonitor removes a monitor of p. It returns nil if there was none.
func (s *System) removeMonitor(p *process, ref uint64) *monitor {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.monitors[ref]
	if m == nil || m.by != p {
		return nil
	}
	s.deleteMonitor(m)
	return m
}

// deleteMonitor removes m. The caller must hold mu.
func (s *System) deleteMonitor(m *monitor) {
	delete(s.monitors, m.ref)
	delete(m.by.monitors, m.ref)
	delete(m.conn.monitors, m.ref)
}

// removeMonitors removes all monitors of an ended process. It returns those of processes on other
// nodes. The caller must hold mu.
func (s *System) removeMonitors(p *process) (remote []*monitor) {
	for ref := range p.monitors {
		m := s.monitors[ref]
		if m == nil {
			continue
		}
		s.deleteMonitor(m)
		if m.conn != s.local {
			remote = append(remote, m)
		} else if pid, ok := m.target.(PID); ok && s.procs[pid.Serial] != nil {
			delete(s.procs[pid.Serial].monitoredBy, callKey{s.local, ref})
		}
	}
	return remote
}

// Monitor sends this process a Down when the process `to` ends (OTP: monitor/2). The Down comes at
// once, with NoProc, if there is no such process. Its reason is NoConnection if the node can't be
// reached, or if ctx ends while Monitor waits for a connection.
func (p *Self) Monitor(ctx context.Context, to Dest) Ref {
	s := p.s
	ref := s.refs.Add(1)
	m := &monitor{ref: ref, by: p.p, target: to}
	t, err := s.resolve(ctx, to)
	switch m.conn = t.conn; {
	case err != nil:
		s.deliver(p.p, Down{Ref(ref), to, notFoundReason(err)})
	case t.gone:
		s.deliver(p.p, Down{Ref(ref), to, NoProc})
	case t.conn == s.local:
		s.monitorHere(m, t)
	case !s.addMonitor(m):
		s.deliver(p.p, Down{Ref(ref), to, NoConnection})
	default:
		t.conn.push(&frame{kind: kindMonitor, ref: ref, to: t.to, name: t.name})
	}
	return Ref(ref)
}

// notFoundReason returns the reason of a Down if the destination was not found.
func notFoundReason(err error) Reason {
	if errors.Is(err, ErrNotRegistered) || errors.Is(err, ErrNoProc) {
		return NoProc
	}
	return NoConnection
}

func (s *System) monitorHere(m *monitor, t target) {
	q := s.localProcess(t)
	s.addMonitor(m)
	s.mu.Lock()
	alive := q != nil && !q.dead
	if alive {
		q.monitoredBy[callKey{s.local, m.ref}] = struct{}{}
	}
	s.mu.Unlock()
	if !alive && s.removeMonitor(m.by, m.ref) != nil {
		m.fire(NoProc)
	}
}

// Demonitor ends a monitor and removes its Down from the mailbox (OTP: demonitor(Ref, [flush])).
func (p *Self) Demonitor(ref Ref) {
	if m := p.s.removeMonitor(p.p, uint64(ref)); m != nil {
		if m.conn != p.s.local {
			m.conn.push(&frame{kind: kindUnwatch, ref: m.ref})
			return
		}
		p.s.forgetMonitor(callKey{p.s.local, m.ref})
		return
	}
	var after uint64
	p.p.box.tryPick(func(m Message) bool { d, ok := m.(Down); return ok && d.Ref == ref }, &after)
}

// forgetMonitor searches all processes, because the monitored name may belong to another process
// now.
func (s *System) forgetMonitor(key callKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.procs {
		delete(q.monitoredBy, key)
	}
}

// sendDown tells one monitor that a process has ended.
func (s *System) sendDown(key callKey, reason Reason) {
	if key.conn != s.local {
		key.conn.push(&frame{kind: kindDown, ref: key.ref, text: string(reason)})
		return
	}
	s.mu.Lock()
	m := s.monitors[key.ref]
	if m != nil {
		s.deleteMonitor(m)
	}
	s.mu.Unlock()
	if m != nil {
		m.fire(reason)
	}
}

func (s *System) onMonitor(c *conn, f *frame) {
	key := callKey{c, f.ref}
	s.mu.Lock()
	q := s.procs[f.to]
	if f.to == 0 {
		q = s.names[f.name]
	}
	if q != nil && c.monitored != nil {
		q.monitoredBy[key] = struct{}{}
		c.monitored[f.ref] = q
	}
	s.mu.Unlock()
	if q == nil {
		s.sendDown(key, NoProc)
	}
}

func (s *System) onUnwatch(c *conn, f *frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := c.monitored[f.ref]; q != nil {
		delete(c.monitored, f.ref)
		delete(q.monitoredBy, callKey{c, f.ref})
	}
}

func (s *System) onDown(c *conn, f *frame) {
	s.mu.Lock()
	m := s.monitors[f.ref]
	if m == nil || m.conn != c {
		s.mu.Unlock()
		return
	}
	s.deleteMonitor(m)
	s.mu.Unlock()
	m.fire(cleanReason(Reason(f.text)))
}

// Link links two processes: if one ends with another reason than Normal, the other ends too, unless
// it traps exits (OTP: link/1). If `other` doesn't exist or can't be reached, this process gets an
// exit signal.
func (p *Self) Link(ctx context.Context, other PID) {
	s := p.s
	if other == p.p.pid {
		return
	}
	t, err := s.resolve(ctx, other)
	if err != nil || t.gone {
		reason := NoProc
		if err != nil {
			reason = notFoundReason(err)
		}
		s.exitSignal(p.p, other, reason, false)
		return
	}
	s.mu.Lock()
	_, linked := p.p.links[other]
	q := s.procs[t.to]
	bound := true
	if !linked && !p.p.dead && (t.conn != s.local || q != nil) {
		if bound = s.addLink(p.p, other, t.conn); bound && t.conn == s.local {
			q.links[p.p.pid] = s.local
		}
	}
	s.mu.Unlock()
	switch {
	case linked:
	case t.conn == s.local && q == nil:
		s.exitSignal(p.p, other, NoProc, false)
	case !bound:
		s.exitSignal(p.p, other, NoConnection, false)
	case t.conn != s.local:
		t.conn.push(&frame{kind: kindLink, from: p.p.pid.Serial, to: t.to})
	}
}

// Unlink removes a link.
func (p *Self) Unlink(other PID) {
	s := p.s
	s.mu.Lock()
	c := s.removeLink(p.p, other)
	if c == s.local {
		if q := s.procs[other.Serial]; q != nil {
			delete(q.links, p.p.pid)
		}
	}
	s.mu.Unlock()
	if c != nil && c != s.local {
		c.push(&frame{kind: kindUnlink, from: p.p.pid.Serial, to: other.Serial})
	}
}

// removeLink removes a link and returns its connection, or nil if there was no link. The caller
// must hold mu.
func (s *System) removeLink(p *process, other PID) *conn {
	c := p.links[other]
	delete(p.links, other)
	if c != nil && c != s.local {
		delete(c.links, link{p.pid.Serial, other.Serial})
	}
	return c
}

func (s *System) onLink(c *conn, f *frame) {
	s.mu.Lock()
	p := s.procs[f.to]
	if p != nil && f.from != 0 {
		s.addLink(p, c.sender(f), c)
	}
	s.mu.Unlock()
	if p == nil {
		c.push(&frame{kind: kindExit, from: f.to, to: f.from, text: string(NoProc)})
	}
}

func (s *System) onUnlink(c *conn, f *frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.procs[f.to]; p != nil {
		s.removeLink(p, c.sender(f))
	}
}

func (s *System) onExit(c *conn, f *frame) {
	direct, from := f.flags&flagDirect != 0, c.sender(f)
	s.mu.Lock()
	p := s.procs[f.to]
	linked := p != nil && !direct && s.removeLink(p, from) != nil
	s.mu.Unlock()
	if p != nil && (direct || linked) {
		s.exitSignal(p, from, cleanReason(Reason(f.text)), direct)
	}
}

// Exit asks a process to end with a reason (OTP: exit/2). If the process traps exits, it gets a
// message instead, except for Kill. If it doesn't, Normal has no effect on another process. Errors
// are as for Send.
func (p *Self) Exit(ctx context.Context, to PID, reason Reason) error {
	return exit(ctx, p, to, reason)
}

// Exit is like Self.Exit, without a sender.
func (s *System) Exit(ctx context.Context, to PID, reason Reason) error {
	return exit(ctx, s, to, reason)
}

func exit(ctx context.Context, by Caller, to PID, reason Reason) error {
	s, p := by.caller()
	t, err := s.resolve(ctx, to)
	reason = cleanReason(reason)
	switch {
	case err != nil:
		return err
	case t.gone:
		return nil
	case t.conn != s.local:
		return t.conn.send(ctx, &frame{kind: kindExit, flags: flagDirect, from: pidOf(p).Serial, to: t.to, text: string(reason)})
	}
	q := s.localProcess(t)
	if q != nil && q == p && reason == Normal {
		s.terminate(q, Normal)
	} else if q != nil {
		s.exitSignal(q, pidOf(p), reason, true)
	}
	return nil
}

// MonitorNodes sends the process a NodeUp or NodeDown for each change of a node. t is Visible,
// Hidden or, for both, Connected. Calls add up: after two calls every message comes twice, and two
// calls with on=false are necessary to stop them (OTP: net_kernel:monitor_nodes/2).
func (p *Self) MonitorNodes(t NodeType, on bool) {
	types := []NodeType{t}
	if t == Connected {
		types = []NodeType{Visible, Hidden}
	}
	s := p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.p.dead {
		return
	}
	counts := s.observers[p.p]
	if counts == nil {
		counts = map[NodeType]int{}
		s.observers[p.p] = counts
	}
	for _, t := range types {
		if on {
			counts[t]++
		} else if counts[t] > 0 {
			counts[t]--
		}
	}
}
