package bus

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// newKey returns a new cookie and its public key.
func newKey(t *testing.T) (*cred.Authority, string) {
	t.Helper()
	cookie, err := cred.LoadCookie(filepath.Join(t.TempDir(), "cookie"), false)
	if err != nil {
		t.Fatal(err)
	}
	a, err := cred.Derive(cookie, "default")
	if err != nil {
		t.Fatal(err)
	}
	return a, a.PublicKey(cred.Cluster)
}

func byKey(c *cred.CurrentAuthority, urls ...string) cred.Access {
	return cred.Access{}.At(urls...).WithCookie(c, cred.Cluster)
}

func withKeys(public ...string) func(*server.Options) {
	return func(o *server.Options) {
		for _, p := range public {
			o.Nkeys = append(o.Nkeys, &server.NkeyUser{Nkey: p})
		}
	}
}

// users returns the users that are connected to s.
func users(t *testing.T, s *server.Server) []string {
	t.Helper()
	z, err := s.Connz(&server.ConnzOptions{Username: true})
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, c := range z.Conns {
		all = append(all, c.AuthorizedUser)
	}
	return all
}

// Each reconnect uses the current key. Under the race detector, this test also checks that
// nobody reads the key while it is replaced.
func TestReconnectUsesCurrentKey(t *testing.T) {
	checkLeaks(t)
	first, firstKey := newKey(t)
	second, secondKey := newKey(t)
	s := natstest.Start(t, &server.Options{}, withKeys(firstKey, secondKey))
	other := natstest.Start(t, &server.Options{}, withKeys(firstKey, secondKey))
	r := cred.NewCurrentAuthority(first)
	c := dial(t, s, func(o *client) { o.Access = byKey(r, o.Server, other.ClientURL()) })
	if err := c.NATS().SetServerPool([]string{s.ClientURL()}); err != nil { // only the alternate connection uses the other server
		t.Fatal(err)
	}
	is := func(s *server.Server, want string) func() bool {
		return func() bool { all := users(t, s); return len(all) == 1 && all[0] == want }
	}
	wait.For(t, "the first key is shown", is(s, firstKey))
	wait.For(t, "there is an alternate", func() bool { return c.Alternate() != nil })
	wait.For(t, "it shows the first key", is(other, firstKey))

	ctx, stop := context.WithCancel(t.Context())
	var busy sync.WaitGroup
	for range 3 {
		busy.Go(func() {
			for ctx.Err() == nil {
				nc := c.NATS()
				sub, err := nc.SubscribeSync("x")
				_, _, _, _ = nc.Publish("x", nil), nc.IsConnected(), nc.Servers(), nc.LastError()
				if err == nil {
					_ = sub.Unsubscribe()
				}
				time.Sleep(time.Millisecond) // pause between two uses of the connection
			}
		})
	}
	redial := func() {
		t.Helper()
		limit, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := c.Redial(limit); err != nil {
			t.Fatal(err)
		}
	}
	for range 5 {
		r.Set(second)
		redial()
		wait.For(t, "the second key is shown", is(s, secondKey))
		r.Set(first)
		redial()
		wait.For(t, "the first key is shown again", is(s, firstKey))
	}
	r.Set(second)
	wait.For(t, "there is an alternate", func() bool { return c.Alternate() != nil })
	wait.For(t, "it shows the second key", is(other, secondKey))
	stop()
	busy.Wait()

	natstest.Stop(s)
	again := natstest.Start(t, &server.Options{}, onPort(s), withKeys(secondKey))
	wait.For(t, "back by itself, with the second key", is(again, secondKey))
}

// A server refuses the login and advertises other servers. With the Once option, Dial does not try
// those.
func TestDialOnceIgnoresDiscoveredServers(t *testing.T) {
	checkLeaks(t)
	defer func(old time.Duration) { connectMax = old }(connectMax)
	connectMax = time.Minute
	first, firstKey := newKey(t)
	_, another := newKey(t)
	inCluster := func(o *server.Options) { o.Cluster = server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: -1} }
	a := natstest.Start(t, &server.Options{}, inCluster, withKeys(firstKey))
	b := natstest.Start(t, &server.Options{}, inCluster, withKeys(another), func(o *server.Options) {
		o.Routes = server.RoutesFromStr("nats://" + a.ClusterAddr().String())
	})
	wait.For(t, "both are a cluster", func() bool { return a.NumRoutes() > 0 && b.NumRoutes() > 0 })
	r := cred.NewCurrentAuthority(first)
	wait.For(t, "the other server is told of", func() bool { // plain nats.go does try the advertised server
		nc, err := nats.Connect(b.ClientURL(), nats.Nkey(byKey(r).CookieKey()))
		if err == nil {
			defer nc.Close()
		}
		return err == nil && nc.ConnectedServerId() == a.ID()
	})
	if c, err := Dial(t.Context(), byKey(r, b.ClientURL()), Options{Once: true}); !Refuses(err) {
		t.Errorf("%v", err)
		if err == nil {
			c.Close()
		}
	}
}

// With the Once option, Dial fails immediately if the server refuses the login or is down.
func TestDialOnceFailsWithoutRetry(t *testing.T) {
	checkLeaks(t)
	defer func(old time.Duration) { connectMax = old }(connectMax)
	connectMax = time.Minute
	kp, public := newKey(t)
	_, another := newKey(t)
	r := cred.NewCurrentAuthority(kp)
	ask := func(s *server.Server) error {
		t.Helper()
		c, err := Dial(t.Context(), byKey(r, s.ClientURL()), Options{Once: true})
		if err == nil {
			c.Close()
		}
		return err
	}
	s := natstest.Start(t, &server.Options{}, withKeys(public))
	if err := ask(s); err != nil {
		t.Error(err)
	}
	if err := ask(natstest.Start(t, &server.Options{}, withKeys(another))); !Refuses(err) {
		t.Errorf("a server that does not know the key: %v", err)
	}
	natstest.Stop(s)
	if err := ask(s); err == nil || Refuses(err) {
		t.Errorf("a server that is gone: %v", err)
	}
}

// A server's configuration changes to require a key. The client must then present its key.
func TestKeyIsSentOnceTheServerRequiresIt(t *testing.T) {
	checkLeaks(t)
	kp, public := newKey(t)
	open := natstest.Start(t, &server.Options{})
	r := cred.NewCurrentAuthority(kp)
	dial(t, open, func(o *client) { o.Access, o.Keyless = byKey(r, o.Server), true })
	natstest.Stop(open)
	closed := natstest.Start(t, &server.Options{}, withKeys(public), onPort(open))
	wait.For(t, "the key is shown", func() bool { all := users(t, closed); return len(all) == 1 && all[0] == public })
}
