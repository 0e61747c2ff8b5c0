package stream

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/appdata/pace"
	"github.com/regent/regent/policy/node"
)

// peer is what all pipes to one node share.
type peer struct {
	name   node.Name
	window pace.Window
	proven bool // by a handshake; the endpoint then remembers the window between streams
}

func (e *Endpoint) subject(to node.Name, id string) string {
	return "regent." + string(e.settings.Cluster) + ".node." + node.Token(string(to)) + ".stream." + id
}

// add makes a pipe that breaks when ctx ends. The caller holds the lock.
func (e *Endpoint) add(ctx context.Context, to node.Name, id string, s state) (*pipe, error) {
	if e.closed {
		return nil, net.ErrClosed
	}
	if len(e.pipes) >= streamsMax {
		return nil, errTooMany
	}
	if e.peers[to] == nil {
		e.peers[to] = &peer{name: to}
	}
	p := &pipe{id: id, self: e.settings.Self, peer: e.peers[to], subject: e.subject(to, id), state: s, wake: e.wake}
	p.changed.L = &e.mu
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	e.pipes = append(e.pipes, p)
	e.watchers.Go(func() { p.watch(ctx) })
	return p, nil
}

// remove forgets a pipe. The caller holds the lock.
func (e *Endpoint) remove(p *pipe, cause error) {
	p.fail(cause)
	p.cancel(p.err)
	e.pipes = slices.DeleteFunc(e.pipes, func(other *pipe) bool { return other == p })
	inUse := slices.ContainsFunc(e.pipes, func(other *pipe) bool { return other.peer == p.peer })
	if !inUse && !p.peer.proven {
		delete(e.peers, p.peer.name)
	}
}

// receive never waits for a reader.
func (e *Endpoint) receive(m *nats.Msg) {
	id := m.Subject[strings.LastIndexByte(m.Subject, '.')+1:]
	f, readable := parseFrame(m.Data)
	e.mu.Lock()
	defer e.mu.Unlock()
	i := slices.IndexFunc(e.pipes, func(p *pipe) bool { return p.id == id })
	switch {
	case i >= 0 && readable:
		e.pipes[i].take(f, time.Since(e.began))
	case i >= 0 && m.Header.Get("Status") == "503": // the server's "no responders"
		e.remove(e.pipes[i], ErrNotListening)
	case f.kind == kindOpen:
		from, err := node.Parse(string(f.payload))
		if err != nil {
			return
		}
		if p, err := e.add(context.Background(), from, id, open); err == nil {
			e.servers.Go(func() { e.accept(p) })
		}
	}
}

// send is the only goroutine that publishes.
func (e *Endpoint) send(ctx context.Context) {
	nc := e.settings.Conn
	var m nats.Msg
	for async.Receive(ctx, e.wake) {
		for e.next(&m, min(int(nc.MaxPayload()), frameMax)-headerSize) {
			_ = nc.PublishMsg(&m) // a failure is like a loss on the way
		}
	}
}

// next fills in the next message, if there is one. The pipes take turns.
func (e *Endpoint) next(m *nats.Msg, payloadMax int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Since(e.began)
	for i, p := range e.pipes {
		piece := 0
		if p.out.Len() > 0 {
			piece = min(e.piece(p.peer, now), payloadMax)
		}
		f, due := p.next(piece, now)
		if !due {
			continue
		}
		m.Subject, m.Reply, m.Data = p.subject, "", f.appendTo(m.Data[:0])
		switch f.kind {
		case kindOpen:
			m.Reply = e.subject(p.self, p.id)
		case kindEnd, kindReset:
			e.remove(p, net.ErrClosed)
		case kindData:
			if len(f.payload) > 0 {
				e.pipes = append(slices.Delete(e.pipes, i, i+1), p)
			}
		}
		return true
	}
	return false
}

// piece returns how many bytes a peer may get now, beside the others to which bytes are on their way.
func (e *Endpoint) piece(this *peer, now time.Duration) int {
	others := 0
	for _, other := range e.peers {
		if other != this && other.window.Busy() {
			others++
			this.window.Consider(&other.window, now)
		}
	}
	return this.window.Piece(now, others)
}
