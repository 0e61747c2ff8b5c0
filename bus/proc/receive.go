package proc

import "errors"

// Receive handles one frame for this node. Call it for one frame after the other. Don't change b
// afterwards: the payload of a message points into it.
func (s *System) Receive(b []byte) {
	if isBatch(b) {
		s.receiveBatch(b)
		return
	}
	var f frame
	if err := parseFrame(b, &f); err != nil {
		s.unreadable(&f, err)
		return
	}
	switch f.kind {
	case kindHello:
		s.onHello(&f)
	case kindWelcome:
		s.onWelcome(&f)
	case kindRefuse:
		s.onRefuse(&f)
	case kindReset:
		if f.text == string(Disconnect) {
			s.onDisconnect(&f)
		}
		s.onReset(&f)
	case kindProbe, kindAck:
		s.onAck(&f)
	default:
		s.receiveSingle(&f, len(b))
	}
}

// unreadable counts a malformed frame. If the frame belongs to a connection, the connection ends,
// because now a frame is missing.
func (s *System) unreadable(f *frame, err error) {
	if errors.Is(err, errNewerFrame) {
		s.counts.newer.Add(1)
		if f.kind == kindHello && f.node != "" && f.node != s.self {
			s.refuse(f, ErrNewer)
		}
		return
	}
	s.counts.unreadable.Add(1)
	if c := s.conn(f.conn); c != nil && f.kind.numbered() {
		s.breakConn(c, ConnectionClosed, true)
	}
}

// onAck handles an acknowledgement (kindAck) or a request for one (kindProbe).
func (s *System) onAck(f *frame) {
	c := s.conn(f.conn)
	if c == nil || c.node != f.node {
		s.counts.stale.Add(1)
		if f.kind == kindProbe && f.node != s.self && s.ctx.Err() == nil {
			s.reset(f.node, f.conn, "no such connection")
		}
		return
	}
	s.noteAlive(c)
	c.acknowledged(f.ack, f.ackBytes)
	switch {
	case f.kind == kindAck:
	case f.number > c.in.Load():
		s.onGap(c)
	default:
		c.sendControl(kindAck, "")
	}
}

// noteAlive notes that the other node is alive.
func (s *System) noteAlive(c *conn) {
	if !c.heard.Load() {
		c.heard.Store(true)
	}
	if c.unconfirmed() {
		s.confirm(c)
	}
}

func (c *conn) unconfirmed() bool {
	if c.confirmed.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.confirmed.Store(c.state != connDialing)
	return c.state == connUnconfirmed
}

// onGap ends a connection on which a frame was lost: later frames can't be delivered in order.
func (s *System) onGap(c *conn) {
	s.counts.lost.Add(1)
	s.breakConn(c, ConnectionClosed, true)
}

// receiveSingle handles a frame that is not in a batch.
func (s *System) receiveSingle(f *frame, size int) {
	c := s.conn(f.conn)
	if c == nil {
		s.counts.stale.Add(1)
		return
	}
	if s.receiveNext(c, f, size) {
		s.acknowledge(c)
	}
}

// receiveNext handles the frames of a connection in order, each one once. It returns false if a
// frame is missing.
func (s *System) receiveNext(c *conn, f *frame, size int) bool {
	s.noteAlive(c)
	in := c.in.Load()
	switch {
	case f.number <= in:
		s.counts.repeated.Add(1)
		return true
	case f.number > in+1:
		s.onGap(c)
		return false
	}
	c.in.Store(f.number)
	c.inBytes.Add(uint64(size))
	c.acknowledged(f.ack, f.ackBytes)
	f.payload.codecs = &s.codecs
	s.dispatch(c, f)
	return true
}

// acknowledge acknowledges the frames that have arrived, if there are enough. Nodes that send
// batches wait for acknowledgements, so they get them sooner. Other nodes use the larger window.
func (s *System) acknowledge(c *conn) {
	frames, size := uint64(ackFrames), uint64(ackBytes)
	if c.canBatch {
		frames, size = s.pace.ackAt, s.pace.ackSize
	}
	if c.holding.Load() || c.in.Load()-c.ackSent.Load() < frames && c.inBytes.Load()-c.ackBytes.Load() < size {
		return
	}
	if box := c.crowdedBox; c.canBatch && box != nil && box.crowded.Load() {
		c.hold(box)
		return
	}
	c.crowdedBox = nil
	c.sendControl(kindAck, "")
}

func (s *System) dispatch(c *conn, f *frame) {
	switch f.kind {
	case kindSend:
		s.onSend(c, f)
	case kindCall:
		s.onCall(c, f)
	case kindApply, kindSpawn:
		s.onSpawn(c, f)
	case kindReply:
		c.answer(f.ref, answer{payload: f.payload})
	case kindSpawned:
		c.answer(f.ref, answer{pid: f.to})
	case kindFail:
		c.answer(f.ref, answer{err: f.fail.error(string(cleanReason(Reason(f.text))))})
	case kindForget:
		s.onForget(c, f)
	case kindMonitor:
		s.onMonitor(c, f)
	case kindUnwatch:
		s.onUnwatch(c, f)
	case kindDown:
		s.onDown(c, f)
	case kindLink:
		s.onLink(c, f)
	case kindUnlink:
		s.onUnlink(c, f)
	case kindExit:
		s.onExit(c, f)
	case kindGroup:
		s.groups.onFrame(s, c, f)
	}
}

// sender returns the PID of the process that has sent f.
func (c *conn) sender(f *frame) PID {
	if f.from == 0 {
		return PID{}
	}
	return PID{c.node, c.runID, f.from}
}

func (s *System) onSend(c *conn, f *frame) {
	p := s.processOf(f.to, f.name)
	if p == nil {
		s.counts.noProcess.Add(1)
		return
	}
	s.deliver(p, Msg{c.sender(f), f.payload})
	if p.box.crowded.Load() {
		c.crowdedBox = p.box
	}
}

func (s *System) onCall(c *conn, f *frame) {
	s.request(callKey{c, f.ref}, s.processOf(f.to, f.name), c.sender(f), f.payload)
}

func (s *System) onForget(c *conn, f *frame) {
	if p := s.processOf(f.to, f.name); p != nil {
		p.box.claimAnswer(callKey{c, f.ref})
	}
}

// deliver puts a message into a mailbox. If the mailbox is full, it applies the policy of the
// mailbox.
func (s *System) deliver(p *process, m Message) putResult {
	result, evicted := p.box.put(m)
	for _, key := range evicted {
		s.failCall(key, failMailbox, "")
	}
	switch result {
	case putClosed:
		s.counts.noProcess.Add(1)
	case putExit:
		s.terminate(p, MailboxFull)
	case putOK, putFull:
	}
	return result
}

// request delivers a call. If it can't, it sends the caller an error.
func (s *System) request(key callKey, p *process, from PID, payload Payload) {
	if p == nil {
		s.failCall(key, failExit, string(NoProc))
		return
	}
	switch s.deliver(p, &Request{From: from, Payload: payload, key: key, proc: p}) {
	case putClosed:
		s.failCall(key, failExit, string(NoProc))
	case putFull:
		s.failCall(key, failMailbox, "")
	case putExit:
		s.failCall(key, failExit, string(MailboxFull))
	case putOK:
	}
}

// failCall sends an error to a caller.
func (s *System) failCall(key callKey, f failure, text string) {
	if key.conn == s.local {
		s.local.answer(key.ref, answer{err: f.error(text)})
		return
	}
	key.conn.push(&frame{kind: kindFail, ref: key.ref, fail: f, text: text})
}
