package embedded_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/wait"
)

// TestRunningServerCanChangeItsCookie changes the cookie of a running server. The streams survive. Clients whose cookie
// is still accepted stay connected; other clients are disconnected and refused.
func TestRunningServerCanChangeItsCookie(t *testing.T) {
	s := embeddedtest.Start(t)
	old, other := embeddedtest.Authority(t), embeddedtest.OtherAuthority(t)
	dial := func(a *cred.Authority, u cred.User) (*nats.Conn, error) {
		opts, err := a.Access(u).Options("client")
		if err != nil {
			t.Fatal(err)
		}
		nc, err := nats.Connect(s.ClientURL(), append(opts, nats.Timeout(time.Minute), nats.MaxReconnects(-1), nats.ReconnectWait(10*time.Millisecond))...)
		if err == nil {
			t.Cleanup(nc.Close)
		}
		return nc, err
	}
	before, err := dial(old, cred.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	system, err := dial(old, cred.System)
	if err != nil {
		t.Fatal(err)
	}
	kv := bucket(t, before, 1)
	putSoon(t, before, "kept")
	turn := func(a *cred.Authority) {
		t.Helper()
		if err := s.ChangeCookie(a); err != nil {
			t.Fatal(err)
		}
	}
	turn(old.Accepting(other))
	turn(other.Accepting(old))
	for _, nc := range []*nats.Conn{before, system} {
		if nc.Stats().Reconnects > 0 || nc.FlushTimeout(time.Minute) != nil {
			t.Error("who is still accepted was disconnected")
		}
	}
	if got := get(t, kv); got != "kept" {
		t.Errorf("the bucket says %q", got)
	}
	after, err := dial(other.Accepting(old), cred.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	turn(other)
	wait.For(t, "those of the old cookie are disconnected", func() bool {
		return !before.IsConnected() && !system.IsConnected()
	})
	if _, err := dial(old, cred.Cluster); err == nil {
		t.Error("the old cookie is let in")
	}
	if _, err := dial(other, cred.System); err != nil {
		t.Errorf("the new one's system user: %v", err)
	}
	putSoon(t, after, "new")
	if got := get(t, bucket(t, after, 1)); got != "new" || after.Stats().Reconnects > 0 {
		t.Errorf("the bucket says %q; reconnects %d", got, after.Stats().Reconnects)
	}
}
