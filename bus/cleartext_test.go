package bus

import (
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/tests/kit/natstest"
)

// elsewhere is a connection with fake addresses, so that it can seem to lead to another machine.
type elsewhere struct {
	net.Conn
	from, to string
}

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

func (e elsewhere) LocalAddr() net.Addr  { return address(e.from) }
func (e elsewhere) RemoteAddr() net.Addr { return address(e.to) }

func (e elsewhere) Dial(network, addr string) (net.Conn, error) {
	conn, err := net.Dial(network, addr)
	e.Conn = conn
	return e, err
}

// Only a connection to another machine needs a warning about missing TLS.
func TestMissingTLSIsReportedOnlyForRemoteServers(t *testing.T) {
	ours := newAuthority(t)
	plain, secure := natstest.Start(t, &server.Options{}), natstest.Start(t, &server.Options{}, withTLS(ours.config(t)))
	for _, c := range []struct {
		url, from, to, want string
		opts                []nats.Option
	}{
		{plain.ClientURL(), "10.0.0.1:5", "10.0.0.2:4222", "10.0.0.2:4222", nil},
		{plain.ClientURL(), "10.0.0.2:5", "10.0.0.2:4222", "", nil},
		{plain.ClientURL(), "127.0.0.1:5", "127.0.0.2:4222", "", nil},
		{secure.ClientURL(), "10.0.0.1:5", "10.0.0.2:4222", "", []nats.Option{nats.Secure(ours.config(t))}},
	} {
		nc, err := nats.Connect(c.url, append(c.opts, nats.Timeout(time.Minute), nats.SetCustomDialer(elsewhere{nil, c.from, c.to}))...)
		if err != nil {
			t.Fatal(err)
		}
		if got := ClearText(nc); got != c.want {
			t.Errorf("from %s to %s: %q, want %q", c.from, c.to, got, c.want)
		}
		nc.Close()
	}
}
