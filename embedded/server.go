// Package embedded (not for users) runs a voter inside the regent binary: a nats-server with all settings that a
// cluster of nodes needs.
//
//   - Both ports use mutual TLS and accept only credentials that come from the cookie.
//   - Each app has its own account. A filter blocks the commands with which an app could reach other accounts.
//   - An acknowledged write is on the disks of a majority.
//   - If the voter that leads a stream is killed, writes work again within about half a second.
//   - The server never exits the process, installs a signal handler or writes to the terminal.
//
// At the first start all voters must be up at the same time: nats-server counts the vote of an empty log
// only if every voter votes. Afterwards a majority is enough. The same applies to each new stream.
package embedded

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
)

// Server is one running voter.
type Server struct {
	nats     *server.Server
	options  Options
	accounts *accounts
	log      *serverLog
	lock     *os.File // locks the data directory
	diskSeed []byte   // see readDiskSeed

	probed atomic.Pointer[time.Time] // when CheckDisk last wrote; nil after a failure

	cancel        context.CancelFunc // ends the background goroutines
	background    sync.WaitGroup
	closeOnce     sync.Once
	reconfiguring sync.Mutex // held during a change of the accounts or a restart of JetStream

	damagedLogs atomic.Pointer[[]string] // raft groups in which checkLogs has found damage
	truncations atomic.Int64             // how many raft logs remove entries now. nats-server wrongly reports their copies as complete
	snapshotted sync.Map                 // for each stream, the server.RaftNode of which Incomplete has made a snapshot
	peers       atomic.Pointer[[]string] // see Peers
	voters      atomic.Pointer[voterList]
	companion   *server.Server // nil: not needed
	nodes       nodeConns
}

// startMax is how long the server may take to open both ports after it has loaded its data.
const startMax = 10 * time.Second

// Start starts a voter and returns when its ports are open. Ready says when JetStream works too.
// It converts the data of the first release, and waits with that while other voters run that release.
// It refuses to start if the program was built with another version of nats-server than regent's go.mod names.
// The other errors are ErrOptions, ErrDataDirInUse, ErrModeChanged, ErrPortTaken, or the server's own.
func Start(ctx context.Context, o Options) (*Server, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Voters = slices.Clone(o.Voters)
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if err := natsd.Check(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	lock, err := LockDir(o.DataDir)
	if err != nil {
		return nil, err
	}
	if err := o.convertFirstRelease(ctx); err != nil {
		disk.Unlock(lock)
		return nil, err
	}
	s := &Server{options: o, log: newServerLog(o.Logger, o.Voters, o.OnRefusal), lock: lock, nodes: nodeConns{self: o.Name}}
	s.peers.Store(new([]string))
	s.SetVoters(o.Voters, o.OnlyVoters)
	s.RefuseNodes(o.NoNodes)
	ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := s.start(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Server) start(ctx context.Context) error {
	// All checks come before the server touches the data.
	o := &s.options
	if err := o.checkPorts(); err != nil {
		return err
	}
	if err := o.marker().ensure(o.DataDir); err != nil {
		return err
	}
	if seed, err := readDiskSeed(o.DataDir); err != nil {
		o.Logger.Warn("can't keep the ID of this voter's data on disk", "err", err)
	} else {
		s.diskSeed = seed
		o.Hosts = append(slices.Clone(o.Hosts), s.DiskID()+diskDomain)
	}
	if err := s.checkLogs(); err != nil {
		return err
	}
	if err := s.seedGroup(); err != nil {
		return fmt.Errorf("write the list of voters: %w", err)
	}

	timing := chooseTiming(o.raftTiming(), o.Logger)
	s.accounts = newAccounts(o.Authority, o.Apps, o.Revoked)
	so, err := o.serverOptions(s.accounts, s.admitVoter)
	if err == nil {
		s.nats, err = server.NewServer(so)
	}
	if err != nil {
		return fmt.Errorf("configure server: %w", err)
	}
	natsd.SetResolver(s.nats, routeResolver{})
	natsd.SetLogger(s.nats, s.log)
	if err := s.startOnClientPort(so.TLSConfig); err != nil {
		return err
	}

	ready := s.log.failure() == nil && (s.nats.ReadyForConnections(startMax) || s.nats.ReadyForConnections(time.Second)) // a stall may use up the first limit
	switch fatal := s.log.failure(); {
	case fatal != nil:
		return fmt.Errorf("start server: %w", fatal)
	case !ready:
		return fmt.Errorf("start server: ports are not open after %v", startMax)
	case !o.clustered():
		return nil
	}
	if err := s.takeClusterPort(ctx); err != nil {
		return err
	}
	s.background.Go(func() { s.watchPeers(ctx, timing) })
	s.background.Go(func() { s.redialVoters(ctx) })
	s.background.Go(func() { s.hastenTruncations(ctx) })
	return nil
}

// Authority returns the authority of the options, or of the last ChangeCookie. Use it to make
// credentials for this server.
func (s *Server) Authority() *cred.Authority { return s.accounts.current.Get() }

// ClientURL returns the URL for clients on this host.
func (s *Server) ClientURL() string {
	host, _ := splitAddr(s.options.ClientListen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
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
	return cred.Access{Embedded: true, InProcess: s.nats}.WithCookie(s.accounts.current, u)
}

// InProcessConn returns a connection for a client inside this process.
func (s *Server) InProcessConn() (net.Conn, error) { return s.nats.InProcessConn() }

// Shutdown hands the streams that this server leads to other voters, stops the server and unlocks
// the data directory. If ctx ends first, Shutdown returns the cause and the server stops in the
// background.
func (s *Server) Shutdown(ctx context.Context) error {
	s.transferLeadership(ctx)
	if !async.Receive(ctx, async.Go(s.Close)) {
		return fmt.Errorf("stop server %s: %w", s.options.Name, context.Cause(ctx))
	}
	return nil
}

// Close is like Shutdown, but does not wait for other voters to take over. The server still resigns
// and closes its connections properly.
func (s *Server) Close() {
	s.closeOnce.Do(func() {
		s.cancel()
		s.background.Wait()
		s.reconfiguring.Lock()
		defer s.reconfiguring.Unlock()
		if s.nats != nil {
			s.nats.Shutdown()
			s.nats.WaitForShutdown()
		}
		s.stopCompanion()
		disk.Unlock(s.lock)
	})
}
