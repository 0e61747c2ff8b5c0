// Package natstest is how tests start a NATS server inside their process.
package natstest

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// Start runs a server until the end of the test. It fills in a reserved port and a store directory, so a
// second call with the same options restarts the server. The functions adjust the options first.
func Start(t testing.TB, o *server.Options, change ...func(*server.Options)) *server.Server {
	t.Helper()
	for _, f := range change {
		f(o)
	}
	if o.Port == 0 && !o.DontListen {
		o.Port = port.Free(t, 1)[0]
	}
	if o.StoreDir == "" && o.JetStream {
		o.StoreDir = t.TempDir()
	}
	s, err := Serve(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Stop(s) })
	return s
}

// Serve is for a server that many tests share. The caller must stop it. The function prepare gets the server before it starts.
func Serve(o *server.Options, prepare ...func(*server.Server)) (*server.Server, error) {
	o.Host, o.NoSigs, o.NoLog = cmp.Or(o.Host, "127.0.0.1"), true, true
	o.AuthTimeout = cmp.Or(o.AuthTimeout, wait.Patience.Seconds())
	// A new child of this process holds the listener of the server's last run until it has called exec.
	if o.Port > 0 && !wait.Within(wait.Patience, func() bool { return !listens(o.Host, o.Port) }) {
		return nil, fmt.Errorf("the port %d for the NATS server is in use", o.Port)
	}
	s, err := server.NewServer(o.Clone())
	if err != nil {
		return nil, err
	}
	for _, f := range prepare {
		f(s)
	}
	if s.Start(); !s.ReadyForConnections(wait.Patience) {
		s.Shutdown()
		return nil, errors.New("the NATS server does not start")
	}
	return s, nil
}

// Stop shuts a server down, and waits until that is done.
func Stop(s *server.Server) {
	s.Shutdown()
	s.WaitForShutdown()
}

func listens(host string, port int) bool {
	conn, err := net.Dial("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// Connect connects to a NATS server until the end of the test. The connection outlasts restarts of the server.
func Connect(t testing.TB, url string, opts ...nats.Option) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(url, append(opts, nats.Timeout(wait.Patience), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}
