// Package relay gives the apps of a node one address for NATS, on the node's own machine.
//
// A NATS client picks any server that it knows, and by default needs minutes to notice that its server has lost power.
// So an app knows only the relay. The relay leads to the server that the node uses, and hangs up when the node leaves
// that server. The client then connects again. TLS passes through, so the relay can read only the server's greeting.
package relay

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/listener"
	"github.com/regent/regent/internal/resolve"
)

// Mark ends the name of a login that uses a relay. A voter does not tell such a client about other servers.
const Mark = " (relayed)"

const (
	lookEvery   = 250 * time.Millisecond // whether the node still uses the server
	greetingMax = 16 << 10               // bytes
	greetWithin = 5 * time.Second        // clients give up earlier
)

// Relay listens on the loopback interface.
type Relay struct {
	listener net.Listener
	server   func() string
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// Start opens a relay that works until Close, even if ctx ends: apps need NATS while they stop.
// server returns the HOST:PORT that the node uses now, or "" while it has no connection.
func Start(ctx context.Context, server func() string) (*Relay, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listen for the NATS connections of apps: %w", err)
	}
	r := &Relay{listener: l, server: server}
	ctx, r.stop = context.WithCancel(context.WithoutCancel(ctx))
	r.running.Go(func() { r.accept(ctx) })
	return r, nil
}

// URL returns the address for clients.
func (r *Relay) URL() string { return "tls://" + r.listener.Addr().String() }

// Close ends all connections.
func (r *Relay) Close() {
	r.stop()
	_ = listener.Close(r.listener) // nothing is left to do after an error
	r.running.Wait()
}

func (r *Relay) accept(ctx context.Context) {
	// A connection takes two files, and one more in the node's own server. Strangers must not use up the node's files.
	slots := make(chan struct{}, min(listener.MaxOpenFiles()/8, 1<<16))
	for ctx.Err() == nil {
		client, err := r.listener.Accept()
		if err != nil {
			async.Sleep(ctx, 50*time.Millisecond)
			continue
		}
		select {
		case slots <- struct{}{}:
			r.running.Go(func() {
				r.serve(ctx, client)
				<-slots
			})
		default:
			_ = client.Close()
		}
	}
}

// serve joins a client to the node's server, until one of them hangs up or the node leaves that server.
// It reports no error: the client tries again, and the node logs the troubles of its own connection.
func (r *Relay) serve(ctx context.Context, client net.Conn) {
	var helpers sync.WaitGroup
	defer helpers.Wait()
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = client.Close() })

	addr := r.awaitServer(ctx)
	if addr == "" {
		return
	}
	helpers.Go(func() {
		r.awaitMove(ctx, addr)
		hangUp()
	})
	server, err := resolve.Dial(ctx, addr)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if passGreeting(client, server) != nil {
		return
	}
	helpers.Go(func() {
		pass(server, client)
		// The server must still get the client's last messages. A full close could discard them.
		_ = server.(*net.TCPConn).CloseWrite()
	})
	pass(client, server)
}

// awaitServer returns "" if the node stays without a connection.
func (r *Relay) awaitServer(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, greetWithin)
	defer cancel()
	for {
		addr := r.server()
		if addr != "" || !async.Sleep(ctx, lookEvery) {
			return addr
		}
	}
}

// awaitMove returns when the node uses another server, or when ctx ends. A node without any server has no better one to offer.
func (r *Relay) awaitMove(ctx context.Context, from string) {
	for async.Sleep(ctx, lookEvery) {
		if now := r.server(); now != "" && now != from {
			return
		}
	}
}

// passGreeting leaves out the addresses of the other servers.
func passGreeting(client, server net.Conn) error {
	_ = server.SetReadDeadline(time.Now().Add(greetWithin))               // fails only for a closed connection, and then the read fails too
	line, err := bufio.NewReaderSize(server, greetingMax).ReadSlice('\n') // nothing follows until the client begins TLS
	if err != nil {
		return err
	}
	_ = server.SetReadDeadline(time.Time{})
	var info map[string]json.RawMessage
	text, isInfo := bytes.CutPrefix(line, []byte("INFO "))
	if !isInfo || json.Unmarshal(text, &info) != nil {
		return errors.New("not a NATS server")
	}
	for key := range info {
		if bytes.EqualFold([]byte(key), []byte("connect_urls")) { // nats.go ignores the case
			delete(info, key)
		}
	}
	text, _ = json.Marshal(info) // it was JSON before
	_, err = fmt.Fprintf(client, "INFO %s\r\n", text)
	return err
}

// pass copies until the source ends. After a failed write it reads on, so that the other direction can finish.
// It hides the sockets from io.Copy, which would take two more files for a pipe.
func pass(to, from net.Conn) {
	_, _ = io.Copy(struct{ io.Writer }{to}, struct{ io.Reader }{from})
	_, _ = io.Copy(io.Discard, from)
}
