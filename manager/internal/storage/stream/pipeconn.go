package stream

import (
	"net"
	"os"
	"time"

	"github.com/regent/regent/internal/async"
)

// These methods make a pipe a net.Conn.

func (p *pipe) Read(b []byte) (int, error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	for p.in.Len() == 0 {
		if err := p.await(p.readBy); err != nil {
			return 0, err
		}
	}
	n := copy(b, p.in.Next(len(b)))
	p.read += uint64(n)
	if p.state == ended {
		p.silence = 0
	}
	if p.read-p.toldRead >= unreadMax/4 {
		p.owes = true
		async.Offer(p.wake, struct{}{})
	}
	return n, nil
}

func (p *pipe) Write(b []byte) (written int, err error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	for written < len(b) {
		for p.err != nil || p.room() <= 0 {
			if err := p.await(p.writeBy); err != nil {
				return written, err
			}
		}
		n := min(p.room(), len(b)-written)
		p.out.Write(b[written : written+n])
		written += n
		async.Offer(p.wake, struct{}{})
	}
	return written, nil
}

// room returns how much Write may add. The peer has room for all of that, so Close never depends on its reader.
func (p *pipe) room() int {
	return min(unsentMax, unreadMax-int(p.sent-p.peerRead)) + p.spare - p.out.Len()
}

// await waits for a change, or returns why none will come in time.
func (p *pipe) await(deadline time.Time) error {
	if p.err != nil {
		return p.err
	}
	if !deadline.IsZero() {
		left := time.Until(deadline)
		if left <= 0 {
			return os.ErrDeadlineExceeded
		}
		alarm := time.AfterFunc(left, func() { p.update(func() {}) })
		defer alarm.Stop()
	}
	p.changed.Wait()
	return nil
}

func (p *pipe) Close() error {
	p.update(func() {
		p.in.Reset()
		if p.state == open {
			p.state, p.err = closing, net.ErrClosed
		}
		p.interrupt(net.ErrClosed)
	})
	return nil
}

func (p *pipe) SetDeadline(t time.Time) error {
	p.update(func() { p.readBy, p.writeBy = t, t })
	return nil
}

func (p *pipe) SetReadDeadline(t time.Time) error {
	p.update(func() { p.readBy = t })
	return nil
}

func (p *pipe) SetWriteDeadline(t time.Time) error {
	p.update(func() { p.writeBy = t })
	return nil
}

func (p *pipe) LocalAddr() net.Addr  { return address(p.self) }
func (p *pipe) RemoteAddr() net.Addr { return address(p.peer.name) }

// address is the name of a node.
type address string

func (address) Network() string  { return "nats" }
func (a address) String() string { return string(a) }
