package embedded

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/listener"
	"github.com/regent/regent/internal/relay"
	"github.com/regent/regent/internal/resolve"
)

// regent, not nats-server, accepts the connections to the client port and the cluster port, so that it
// can limit their number. Otherwise strangers could use up the file descriptors of the process, and
// JetStream could not write.

// ErrPortTaken means that another process listens on an address of the server.
var ErrPortTaken = errors.New("port is taken")

// checkPorts binds each address once and releases it, before the server touches any data.
// nats-server itself does not report a taken cluster port.
func (o *Options) checkPorts() error {
	addrs := []string{o.ClientListen}
	if o.clustered() {
		addrs = append(addrs, o.ClusterListen)
	}
	for _, addr := range addrs {
		l, err := listen(addr)
		if err != nil {
			return err
		}
		_ = listener.Close(l)
	}
	return nil
}

func listen(addr string) (net.Listener, error) {
	l, err := (&net.ListenConfig{KeepAlive: -1}).Listen(context.Background(), "tcp", addr) // NATS has its own pings
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%w: %s", ErrPortTaken, addr)
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	return l, nil
}

// routeResolver looks up the hosts of other voters. The lookups of nats-server have no time limit, and its shutdown waits for them.
type routeResolver struct{}

func (routeResolver) LookupHost(ctx context.Context, host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	addrs, err := resolve.Host(ctx, host)
	// nats-server gives a route up for ever if the answer is the text of one of this machine's addresses. But the
	// answer may be old, or two voters may share a machine. So write each address in its longest form.
	for i, text := range addrs {
		if ip, err := netip.ParseAddr(text); err == nil && ip.Zone() == "" {
			addrs[i] = netip.AddrFrom16(ip.As16()).StringExpanded()
		}
	}
	return addrs, err
}

// maxClientConns limits clients to half of the files that the process may open.
func maxClientConns() int { return int(min(listener.MaxOpenFiles()/2, server.DEFAULT_MAX_CONNECTIONS)) }

// limitedPort closes new connections while all its slots are taken.
type limitedPort struct {
	net.Listener
	slots chan struct{}
	from  string // who connects, for the log
	log   *serverLog
}

// accept returns a connection, and the function that frees its slot.
func (p *limitedPort) accept() (conn net.Conn, release func(), err error) {
	for {
		if conn, err = p.Accept(); err != nil {
			return nil, nil, err
		}
		select {
		case p.slots <- struct{}{}:
			return conn, sync.OnceFunc(func() { <-p.slots }), nil
		default:
			p.log.conn(slog.LevelWarn, conn.RemoteAddr().String(), p.from, natsd.Problem{Kind: natsd.Full, Text: server.ErrTooManyConnections.Error()})
			_ = conn.Close()
		}
	}
}

// clientPort is the listener for clients. It handles TLS in place of nats-server, because the command
// filter (filter.go) must read the decrypted traffic.
type clientPort struct {
	limitedPort
	tls   *tls.Config
	open  <-chan struct{} // clients wait until this is closed
	nodes *nodeConns
	taken atomic.Bool // the server uses this listener
}

// startOnClientPort starts nats-server with regent's listener. The server closes it at its shutdown.
func (s *Server) startOnClientPort(config *tls.Config) error {
	l, err := listen(s.options.ClientListen)
	if err != nil {
		return err
	}
	port := &clientPort{limitedPort: limitedPort{l, make(chan struct{}, maxClientConns()), fromClient, s.log}, tls: config, open: s.accounts.loaded, nodes: &s.nodes}
	natsd.SetClientListener(s.nats, port)
	s.nats.Start()
	if !port.taken.Load() { // the start has failed, and Shutdown would wait forever for the accept loop
		natsd.SetClientListener(s.nats, nil)
		close(s.accounts.loaded)
		return port.Close()
	}
	return s.accounts.loadAll(s.nats)
}

// Addr is called by the server just before it begins to accept.
func (p *clientPort) Addr() net.Addr {
	p.taken.Store(true)
	return p.Listener.Addr()
}

func (p *clientPort) Close() error { return listener.Close(p.Listener) }

func (p *clientPort) Accept() (net.Conn, error) {
	<-p.open
	conn, release, err := p.accept()
	if err != nil {
		return nil, err
	}
	return &clientConn{Conn: tls.Server(conn, p.tls), log: p.log, release: release, nodes: p.nodes}, nil
}

// clientConn is a connection to the client port, as nats-server sees it. The server first writes its
// greeting, which is sent unencrypted. The server's first Read then does the TLS handshake.
type clientConn struct {
	*tls.Conn
	log     *serverLog
	release func()
	nodes   *nodeConns

	greeted atomic.Bool // the server has begun to read; from now on everything is encrypted
	in      io.Reader
	err     error // the first error of Read, kept because the server ignores it and reads again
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
		c.logFiltered(c.err)
		_ = c.SetWriteDeadline(time.Now().Add(writeDeadline))
		_, _ = fmt.Fprintf(c.Conn, "-ERR 'regent: %v'\r\n", c.err) // the server closes the connection next
	}
	return n, c.err
}

// handshake returns the reader for the client's commands.
func (c *clientConn) handshake() (io.Reader, error) {
	if err := c.Handshake(); err != nil {
		c.log.conn(slog.LevelWarn, c.RemoteAddr().String(), fromClient, natsd.Problem{Kind: natsd.Handshake, Text: err.Error()})
		return nil, err
	}
	cert := c.ConnectionState().PeerCertificates[0]
	if cred.HasAllRights(cert) {
		return c.nodes.watch(c, cert.Subject.CommonName)
	}
	f := newFilter(c.Conn, c.logFiltered)
	f.relayed = strings.HasSuffix(cert.Subject.CommonName, relay.Mark)
	return f, nil
}

func (c *clientConn) logFiltered(err error) {
	c.log.conn(slog.LevelWarn, c.RemoteAddr().String(), fromClient, natsd.Problem{Kind: natsd.Filtered, Text: err.Error()})
}

// Close does not wait for the TLS close alert, which can take 5 s, because the server holds a lock here.
func (c *clientConn) Close() error {
	c.nodes.open.Delete(c)
	go func() {
		_ = c.Conn.Close()
		c.release()
	}()
	return nil
}

// nodeConns are the connections of other nodes, and of other clients that write the store.
type nodeConns struct {
	self    string // a node that has become a voter while it ran reaches its own server through the port
	refused atomic.Bool
	open    sync.Map // the keys are *clientConn
}

// watch returns the reader for a client with all rights.
func (n *nodeConns) watch(c *clientConn, certified string) (io.Reader, error) {
	// The certificate names the connection, for example "n1@a (requests)". Only names of nodes have an @.
	switch name, _, _ := strings.Cut(certified, " ("); {
	case name == n.self:
		return c.Conn, nil
	case strings.Contains(name, "@"):
		return c.Conn, n.add(c)
	}
	return &firstWrite{in: c.Conn, before: func() error { return n.add(c) }}, nil
}

func (n *nodeConns) add(c *clientConn) error {
	if n.open.Store(c, nil); n.refused.Load() {
		return io.EOF
	}
	return nil
}

// storeWrite is in the first line of each write to the records, with or without headers.
const storeWrite = "PUB $KV.regent_"

// firstWrite notices when a client begins to write the records. Nothing else tells a candidate of "regent run" from a
// command: they can have the same certificate and the same login.
type firstWrite struct {
	in     io.Reader
	before func() error // called once, before the server gets that write; an error ends the connection
	found  bool
	tail   []byte // the end of the last read, because a read may end in the middle of storeWrite
}

func (w *firstWrite) Read(p []byte) (int, error) {
	n, err := w.in.Read(p)
	if w.found {
		return n, err
	}
	seen := append(w.tail, p[:n]...)
	w.found = bytes.Contains(seen, []byte(storeWrite))
	w.tail = append(seen[:0], seen[max(len(seen)-len(storeWrite), 0):]...)
	if w.found {
		if refusal := w.before(); refusal != nil {
			return 0, refusal
		}
	}
	return n, err
}

// RefuseNodes closes and refuses the connections of all other nodes, and of any other client that writes the records,
// such as "regent run". People and apps stay connected. Pass false to undo this.
func (s *Server) RefuseNodes(refuse bool) {
	if s.nodes.refused.Store(refuse); refuse {
		for c := range s.nodes.open.Range {
			_ = c.(*clientConn).NetConn().Close()
		}
	}
}

// takeClusterPort accepts the connections to the cluster port until ctx ends.
func (s *Server) takeClusterPort(ctx context.Context) error {
	// Do this first, because duplicating the socket below briefly puts it into blocking mode.
	theirs, err := natsd.StopAccepting(s.nats, natsd.ClusterPort)
	if err != nil {
		return err
	}
	file, err := theirs.File()
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	ours, err := net.FileListener(file)
	if err != nil {
		return err
	}
	// This also ends the listener of nats-server. Because of StopAccepting, the server does not notice that.
	s.background.Go(func() { <-ctx.Done(); _ = listener.Close(ours) })
	s.background.Go(func() { s.acceptRoutes(ctx, ours) })
	return nil
}

func (s *Server) acceptRoutes(ctx context.Context, l net.Listener) {
	port := limitedPort{l, make(chan struct{}, maxClientConns()/4), fromServer, s.log} // limits the handshakes
	for ctx.Err() == nil {
		conn, release, err := port.accept()
		if err != nil {
			if async.Sleep(ctx, 50*time.Millisecond) {
				s.log.Warnf("the cluster port accepts no connection: %v", err)
			}
			continue
		}
		s.background.Go(func() {
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			natsd.AcceptRoute(s.nats, conn)
			release()
		})
	}
}
