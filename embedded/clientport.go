package embedded

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
)

// clientPort is the listener of the client port. It does the TLS in place of nats-server, because
// the filter needs the plain text.
type clientPort struct {
	net.Listener
	tls   *tls.Config
	log   *bridge
	open  slots
	taken atomic.Bool
}

// startOn starts a server that accepts its clients from port. The server closes port at its shutdown.
func startOn(ns *server.Server, port *clientPort) error {
	listener, err := listenerOf(ns, "listener")
	if err != nil {
		return err
	}
	*listener = port
	ns.Start()
	if !port.taken.Load() { // the start has failed; Shutdown would wait for ever for the loop that accepts
		*listener = nil
		return port.Close()
	}
	return nil
}

// Addr is called by the server just before it begins to accept.
func (p *clientPort) Addr() net.Addr {
	p.taken.Store(true)
	return p.Listener.Addr()
}

// Accept limits the connections. The server would count them too late, in another goroutine.
func (p *clientPort) Accept() (net.Conn, error) {
	for {
		conn, err := p.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if p.open.admit(conn, p.log, false) {
			return &clientConn{Conn: tls.Server(conn, p.tls), log: p.log, release: sync.OnceFunc(p.open.release)}, nil
		}
	}
}

// clientConn is a connection to the client port, as nats-server sees it. The server writes its
// greeting, and then reads with the deadline for handshakes.
type clientConn struct {
	*tls.Conn
	log     *bridge
	release func()

	greeted atomic.Bool // the server has begun to read; from now on everything is encrypted
	in      io.Reader
	err     error // the first error of Read; the server ignores that one and reads again
}

func (c *clientConn) Write(p []byte) (int, error) {
	if c.greeted.Load() {
		return c.Conn.Write(p)
	}
	if _, err := c.NetConn().Write(bytes.Replace(p, []byte(`"tls_available"`), []byte(`"tls_required"`), 1)); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (c *clientConn) Read(p []byte) (n int, _ error) {
	if !c.greeted.Swap(true) {
		c.in, c.err = c.handshake()
	}
	if c.err != nil {
		return 0, c.err
	}
	if n, c.err = c.in.Read(p); errors.Is(c.err, errFiltered) {
		c.report(c.err)
		_ = c.SetWriteDeadline(time.Now().Add(writeDeadline))
		_, _ = fmt.Fprintf(c.Conn, "-ERR 'regent: %v'\r\n", c.err) // the server closes the connection next
	}
	return n, c.err
}

// handshake returns the reader for the client's commands.
func (c *clientConn) handshake() (io.Reader, error) {
	if err := c.Handshake(); err != nil {
		c.report(fmt.Errorf("TLS handshake error: %w", err))
		return nil, err
	}
	if cred.HasAllRights(c.ConnectionState().PeerCertificates[0]) {
		return c.Conn, nil
	}
	return newFilter(c.Conn, c.report), nil
}

func (c *clientConn) report(err error) {
	c.log.conn(slog.LevelWarn, c.RemoteAddr().String(), false, err.Error())
}

// Close does not wait for the last message of TLS, which can take 5 s. The server holds a lock here.
func (c *clientConn) Close() error {
	go func() {
		_ = c.Conn.Close()
		c.release()
	}()
	return nil
}
