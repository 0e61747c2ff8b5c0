package stream

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
)

const (
	unreadMax     = 1 << 20 // bytes that one end has written, and the other has not read; both ends must agree
	lastRecordMax = 64      // bytes beyond that, for the end of TLS
	unsentMax     = 2 * frameMax

	beat        = time.Second
	silentBeats = 7 // counted, so that a pause of this process does not look like a dead peer
)

type state int

const (
	dialing state = iota // the peer does not know the pipe yet
	open
	closing // this end has closed, and delivers the rest
	ended   // the peer has closed, and this end reads the rest
	broken
)

// pipe is one end of a stream, below TLS. The methods in this file need the endpoint's lock, except watch and update.
type pipe struct {
	id      string
	self    node.Name
	peer    *peer
	subject string // of the other end
	wake    chan<- struct{}
	ctx     context.Context // ends when the endpoint forgets the pipe
	cancel  context.CancelCauseFunc

	changed sync.Cond
	state   state
	err     error // for Read and Write; never io.EOF, which TLS would take for a proper end
	silence int   // beats since the peer's last frame
	owes    bool  // a frame is due, even without a payload

	out      bytes.Buffer
	sent     uint64
	flights  []flight
	peerRead uint64
	spare    int // what Write may add beyond the limits

	in                       bytes.Buffer
	received, read, toldRead uint64

	readBy, writeBy time.Time
}

// flight is a payload that the peer has not confirmed yet.
type flight struct {
	size int
	end  uint64
	at   time.Duration
}

// next returns the frame that is due, with at most piece bytes. The payload is valid only while the lock is held.
func (p *pipe) next(piece int, now time.Duration) (f frame, due bool) {
	f = frame{kind: kindData, sent: p.sent, received: p.received, read: p.read}
	switch {
	case p.state == dialing:
		p.state = open
		f.kind, f.payload = kindOpen, []byte(p.self)
	case p.state == broken:
		f.kind = kindReset
	case p.state == closing && p.out.Len() == 0 && len(p.flights) == 0:
		f.kind = kindEnd
	case piece > 0:
		f.payload = p.out.Next(piece)
		p.sent += uint64(len(f.payload))
		p.flights = append(p.flights, flight{len(f.payload), p.sent, now})
		p.peer.window.Sent(len(f.payload), now)
		p.changed.Broadcast()
	case p.state == ended || !p.owes:
		return f, false
	}
	p.owes, p.toldRead = false, p.read
	return f, true
}

// take handles a frame of the peer.
func (p *pipe) take(f frame, now time.Duration) {
	switch {
	case p.state == ended || p.state == broken:
	case f.sent < p.received: // a repetition
	case f.kind == kindReset:
		p.fail(errEnded)
	case !p.fits(f):
		p.fail(errLost)
	case f.kind == kindEnd && p.state == closing:
		p.fail(errEnded)
	case f.kind == kindEnd:
		p.stop(ended, errEnded)
	case f.kind == kindData:
		p.takeData(f, now)
	}
}

// fits reports whether a frame is the next one, and keeps to the rules.
func (p *pipe) fits(f frame) bool {
	possible := f.read <= f.received && f.received <= p.sent
	hasRoom := p.in.Len()+len(f.payload) <= unreadMax+lastRecordMax
	return f.sent == p.received && possible && hasRoom
}

func (p *pipe) takeData(f frame, now time.Duration) {
	p.silence = 0
	p.peerRead = max(p.peerRead, f.read)
	for len(p.flights) > 0 && p.flights[0].end <= f.received {
		p.peer.window.Confirmed(p.flights[0].size, p.flights[0].at, now)
		p.flights = p.flights[1:]
	}
	if len(f.payload) > 0 {
		p.in.Write(f.payload)
		p.received += uint64(len(f.payload))
		p.owes = true
	}
	p.notify()
}

// interrupt breaks the pipe, unless its user has closed it.
func (p *pipe) interrupt(cause error) {
	if p.state != closing {
		p.fail(cause)
	}
}

func (p *pipe) fail(cause error) { p.stop(broken, cause) }

// stop ends the sending. What has arrived can still be read.
func (p *pipe) stop(s state, cause error) {
	p.state = s
	if p.err == nil {
		p.err = cause
	}
	for _, f := range p.flights {
		p.peer.window.Abandoned(f.size)
	}
	p.flights, p.out = nil, bytes.Buffer{}
	p.notify()
}

// notify wakes Read, Write and the endpoint's sender.
func (p *pipe) notify() {
	p.changed.Broadcast()
	async.Offer(p.wake, struct{}{})
}

// update makes a change under the lock.
func (p *pipe) update(change func()) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	change()
	p.notify()
}

// watch gives signs of life, and breaks the pipe if the peer gives none, or when ctx ends.
func (p *pipe) watch(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		p.update(func() { p.interrupt(context.Cause(ctx)) })
	})
	defer stop()
	for async.Sleep(p.ctx, beat) {
		p.update(func() {
			p.owes = true
			p.silence++
			if p.silence > silentBeats {
				p.fail(errSilent)
			}
		})
	}
}
