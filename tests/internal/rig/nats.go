package rig

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/testkit/port"
)

// NATS runs a NATS server inside this process. It fills in a free port and a store directory, so a
// second call with the same options restarts the server.
func NATS(t testing.TB, o *server.Options) *server.Server {
	t.Helper()
	if o.Port == 0 {
		o.Port = port.Free(t, 1)[0]
	}
	if o.StoreDir == "" {
		o.StoreDir = t.TempDir()
	}
	s, err := ServeNATS(o)
	Check(t, err)
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	return s
}

// ServeNATS is for a server that many tests share. The caller must shut it down.
func ServeNATS(o *server.Options) (*server.Server, error) {
	o.Host, o.NoSigs, o.NoLog = "127.0.0.1", true, true
	// A new child of this process holds the listener of the server's last run until it has called exec.
	if o.Port > 0 && !Within(Patience, func() bool { return !listens(o.Host, o.Port) }) {
		return nil, fmt.Errorf("the port %d for the NATS server is in use", o.Port)
	}
	s, err := server.NewServer(o.Clone())
	if err != nil {
		return nil, err
	}
	if s.Start(); !s.ReadyForConnections(Patience) {
		s.Shutdown()
		return nil, errors.New("the NATS server does not start")
	}
	return s, nil
}

func listens(host string, port int) bool {
	conn, err := net.Dial("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// Connect connects to a NATS server. The connection outlasts restarts of the server.
func Connect(t testing.TB, url string, opts ...nats.Option) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(url, append(opts, nats.Timeout(Patience), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))...)
	Check(t, err)
	t.Cleanup(nc.Close)
	return nc
}
