package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
)

// Server is one running voter.
type Server struct {
	nats      *server.Server
	authority *cred.CurrentAuthority // ChangeCookie replaces it
	accounts  *accounts
	options   Options
	log       *slog.Logger
	bridge    *bridge
	lock      *os.File

	stopWatch context.CancelFunc
	watching  sync.WaitGroup
	stopOnce  sync.Once
	stopped   chan struct{} // closed when the server has stopped completely

	reconfiguring sync.Mutex // held during a change of the accounts or a restart of JetStream

	damagedLogs atomic.Pointer[[]string] // the raft groups that checkLogs has found

	mu    sync.Mutex
	peers []string // sorted names of the voters that this server has a route to
}

// startMax limits the time from the end of recovery until both ports are open.
const startMax = 10 * time.Second

// Start starts a voter and returns when its ports are open. WaitReady waits until JetStream works
// too. ctx limits only Start.
//
// The errors are ErrOptions, ErrDataDirInUse, ErrModeChanged, ErrPortTaken (with the address), or
// the server's own.
func Start(ctx context.Context, o Options) (*Server, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Voters = slices.Clone(o.Voters)
	if err := o.validate(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	lock, err := LockDir(o.DataDir)
	if err != nil {
		return nil, err
	}
	s, err := startLocked(ctx, o)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	s.lock = lock
	return s, nil
}

// startLocked makes all checks before the server touches the data.
func startLocked(ctx context.Context, o Options) (*Server, error) {
	if err := o.checkPorts(); err != nil {
		return nil, err
	}
	if err := o.claimData(); err != nil {
		return nil, err
	}
	authority := cred.NewCurrentAuthority(o.Authority)
	accounts, err := newAccounts(authority, o.Apps, o.Revoked)
	if err != nil {
		return nil, fmt.Errorf("configure server: %w", err)
	}
	so, err := o.serverOptions(authority, accounts)
	if err != nil {
		return nil, fmt.Errorf("configure server: %w", err)
	}
	chooseTiming(o.raftTiming(), o.Logger)
	log := newBridge(o.Logger, o.Voters, o.OnRefusal)
	s := &Server{authority: authority, accounts: accounts, options: o, log: o.Logger, bridge: log, stopped: make(chan struct{})}
	if err := s.checkLogs(); err != nil {
		return nil, err
	}
	if s.nats, err = run(so, o.ClientListen, log); err != nil {
		return nil, err
	}
	ctx, s.stopWatch = context.WithCancel(context.WithoutCancel(ctx))
	if o.clustered() {
		s.watching.Go(func() { s.watchPeers(ctx) })
		err = s.takeClusterPort(ctx)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// claimData marks the data directory for this server. If it is marked already, claimData checks
// that the mark is this server's.
func (o *Options) claimData() error {
	have, err := readMarker(o.DataDir)
	if err != nil {
		return fmt.Errorf("read data directory: %w", err)
	}
	want := o.marker()
	if have != nil {
		return have.fits(want, o.DataDir)
	}
	if err := want.write(o.DataDir); err != nil {
		return fmt.Errorf("mark data directory: %w", err)
	}
	return nil
}

// run starts nats-server. It returns an error where nats-server would exit the process.
func run(so *server.Options, clientListen string, log *bridge) (*server.Server, error) {
	ns, err := server.NewServer(so)
	if err != nil {
		return nil, fmt.Errorf("configure server: %w", err)
	}
	ns.SetLoggerV2(log, false, false, false)
	l, err := listen(clientListen)
	if err != nil {
		return nil, err
	}
	if err := startOn(ns, &clientPort{Listener: l, tls: so.TLSConfig, log: log, open: make(slots, connsMax(filesMax()))}); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	ready := log.failure() == nil && ns.ReadyForConnections(startMax)
	if err := log.failure(); err != nil || !ready {
		ns.Shutdown()
		ns.WaitForShutdown()
		return nil, startError(err)
	}
	return ns, nil
}

func startError(fatal error) error {
	switch {
	case fatal == nil:
		return fmt.Errorf("start server: ports are not open after %v", startMax)
	case strings.Contains(fatal.Error(), "address already in use"):
		return fmt.Errorf("%w: %w", ErrPortTaken, fatal)
	}
	return fmt.Errorf("start server: %w", fatal)
}

// Name is the server's name.
func (s *Server) Name() string { return s.options.Name }

// Authority returns the authority of the options, or of the last ChangeCookie. Use it to make
// credentials for this server.
func (s *Server) Authority() *cred.Authority { return s.authority.Get() }

// ClientURL returns the URL for clients on this host.
func (s *Server) ClientURL() string {
	host, _, err := splitAddr(s.options.ClientListen)
	if ip := net.ParseIP(host); err != nil || host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	port := "0"
	if addr, ok := s.nats.Addr().(*net.TCPAddr); ok {
		port = fmt.Sprint(addr.Port)
	}
	return "tls://" + net.JoinHostPort(host, port)
}

// Access returns the login of u for a client inside this process. Such a client can't move to
// another server.
func (s *Server) Access(u cred.User) cred.Access {
	return cred.Access{Embedded: true, InProcess: s.nats}.WithCookie(s.authority, u)
}

// Shutdown hands the streams that this server leads to other voters, stops the server and unlocks
// the data directory. If ctx ends first, Shutdown returns the cause and the server stops in the
// background.
func (s *Server) Shutdown(ctx context.Context) error {
	handOver, cancel := context.WithTimeout(ctx, handOverMax)
	defer cancel()
	s.handOver(handOver)
	go s.stop()
	select {
	case <-s.stopped:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stop server %s: %w", s.options.Name, context.Cause(ctx))
	}
}

// Close is like Shutdown, but does not wait for other voters to take over. The server still resigns
// and closes its connections properly.
func (s *Server) Close() {
	go s.stop()
	<-s.stopped
}

func (s *Server) stop() {
	s.stopOnce.Do(func() {
		s.stopWatch()
		s.watching.Wait()
		s.reconfiguring.Lock()
		defer s.reconfiguring.Unlock()
		s.nats.Shutdown()
		s.nats.WaitForShutdown()
		_ = s.lock.Close() // the kernel frees a lock even if this fails
		close(s.stopped)
	})
}
