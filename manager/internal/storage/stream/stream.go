// Package stream carries encrypted byte streams between two nodes through NATS, so they need no port and no address.
//
// A stream is TLS on top of a pipe. The pipe keeps the order and the pace, and notices a dead peer. It sends nothing
// twice, so a lost message breaks the stream. Only TLS is trusted: it proves the peer, the bytes and their end.
package stream

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
)

const (
	handshakeMax = 30 * time.Second
	lingerMax    = time.Second // how long Endpoint.Close delivers what closed streams have written
	streamsMax   = 1024
)

// ErrNotListening is the error of Dial for a node that is down, or has no endpoint.
var ErrNotListening = errors.New("the node is down, or its version of regent is too old")

var (
	errNoNode  = errors.New("the other end is not the node that it claims to be")
	errTooMany = errors.New("too many streams")
	errLost    = errors.New("a message between the nodes was lost")
	errSilent  = errors.New("the other node does not answer")
	errEnded   = errors.New("the other node has ended the connection")
)

// Settings are what an endpoint needs.
type Settings struct {
	Conn    *nats.Conn // not the connection that renews the lease
	Cluster bus.Cluster
	Self    node.Name
	Keys    *cred.CurrentAuthority
	Log     *slog.Logger
}

// Endpoint has all streams of a node.
type Endpoint struct {
	settings Settings
	serve    func(context.Context, node.Name, net.Conn)
	tls      *tls.Config
	sub      *nats.Subscription
	began    time.Time

	wake        chan struct{} // there may be something to send
	stopSending func()
	watchers    sync.WaitGroup
	servers     sync.WaitGroup

	mu     sync.Mutex // also for all pipes; never held during I/O
	pipes  []*pipe    // in the order of their turns
	peers  map[node.Name]*peer
	closed bool
}

// Listen calls serve() in a goroutine for each stream that another node dials. When serve() returns, the stream
// delivers what was written, and ends. The context ends when the stream breaks. If the peer closes the stream,
// the context ends some seconds after the last Read.
func Listen(s Settings, serve func(ctx context.Context, peer node.Name, c net.Conn)) (*Endpoint, error) {
	e := &Endpoint{settings: s, serve: serve, began: time.Now(), wake: make(chan struct{}, 1), peers: map[node.Name]*peer{}}
	e.tls = s.Keys.TLSConfig(func(a *cred.Authority) (tls.Certificate, error) { return a.NewLeaf(string(s.Self)) }, nil)
	var err error
	e.sub, err = s.Conn.Subscribe(e.subject(s.Self, "*"), e.receive)
	if err != nil {
		return nil, fmt.Errorf("listen for streams: %w", err)
	}
	e.stopSending = async.Start(context.Background(), e.send)
	return e, nil
}

// Dial opens a stream to another node. The stream breaks if ctx ends before Close. Close does not wait, but what
// was written is still delivered. Read returns io.EOF only after the peer's Close.
func (e *Endpoint) Dial(ctx context.Context, to node.Name) (net.Conn, error) {
	e.mu.Lock()
	p, err := e.add(ctx, to, rand.Text(), dialing)
	e.mu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", to, err)
	}
	c := conn{tls.Client(p, e.tls), p}
	if err := c.handshake(); err != nil {
		return nil, fmt.Errorf("connect to %s: %w", to, err)
	}
	return c, nil
}

func (e *Endpoint) accept(p *pipe) {
	c := conn{tls.Server(p, e.tls), p}
	if err := c.handshake(); err != nil {
		e.settings.Log.Debug("refused a stream", "from", p.peer.name, "err", err)
		return
	}
	defer c.Close()
	e.serve(p.ctx, p.peer.name, c)
}

// Close breaks all open streams, and waits for the calls of serve().
func (e *Endpoint) Close() {
	e.mu.Lock()
	e.closed = true
	for _, p := range e.pipes {
		p.interrupt(net.ErrClosed)
	}
	e.mu.Unlock()

	gone := async.Go(e.watchers.Wait)
	async.ReceiveWithin(context.Background(), gone, lingerMax)
	e.mu.Lock()
	for _, p := range slices.Clone(e.pipes) {
		e.remove(p, net.ErrClosed)
	}
	e.mu.Unlock()
	<-gone

	e.stopSending()
	_ = e.sub.Unsubscribe() // fails only if the subscription has ended already
	e.servers.Wait()
}

// conn is a stream as its user sees it.
type conn struct {
	*tls.Conn
	pipe *pipe
}

// handshake closes the stream unless the other end is the expected node.
func (c conn) handshake() error {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeMax)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		c.pipe.Close()
		return err
	}
	cert := c.ConnectionState().PeerCertificates[0]
	if !cred.IsServer(cert) || cert.Subject.CommonName != string(c.pipe.peer.name) {
		c.pipe.Close()
		return errNoNode
	}
	c.pipe.update(func() { c.pipe.peer.proven = true })
	return nil
}

// Close makes room for the last record of TLS, which would wait only five seconds for a slow reader.
func (c conn) Close() error {
	c.pipe.update(func() { c.pipe.spare = lastRecordMax })
	_ = c.Conn.Close() // fails if the peer has closed first
	return nil
}
