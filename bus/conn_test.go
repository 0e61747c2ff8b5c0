package bus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

func withUser(user, password string) func(*server.Options) {
	return func(o *server.Options) { o.Username, o.Password = user, password }
}

func login(user, password string) func(*client) {
	return func(o *client) { o.User, o.Password = user, password }
}

// eventLog collects events, which come from another goroutine.
type eventLog struct {
	mu    sync.Mutex
	lines []string
}

func (d *eventLog) write(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

func (d *eventLog) has(line string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.lines {
		if strings.Contains(l, line) {
			return true
		}
	}
	return false
}

func (d *eventLog) Write(line []byte) (int, error) {
	d.write("%s", line)
	return len(line), nil
}

func (d *eventLog) events(o *client) {
	o.Logger, o.RefusedFor = slog.New(slog.NewTextHandler(d, nil)), time.Second
	o.OnRefused = func(err error, _ time.Time) { d.write("refused %t", errors.Is(err, ErrRefused)) }
}

func TestDialErrorNamesTheCause(t *testing.T) {
	checkLeaks(t)
	ours, theirs := newAuthority(t), newAuthority(t)
	locked := natstest.Start(t, &server.Options{}, withUser("u", "p"))
	secure := natstest.Start(t, &server.Options{}, withTLS(ours.config(t)))
	nobody := fmt.Sprintf("nats://127.0.0.1:%d", port.Free(t, 1)[0])
	stranger := theirs.files(t)
	stranger.CA = ours.files(t).CA // the client trusts the server, but the server does not trust the client
	for _, tt := range []struct {
		name string
		o    cred.Access
		want error
	}{
		{"wrong password", cred.Access{Server: locked.ClientURL(), User: "u", Password: "x"}, ErrRefused},
		{"no credentials", cred.Access{Server: locked.ClientURL()}, ErrRefused},
		{"server of another authority", theirs.files(t).At(secure.ClientURL()), ErrRefused},
		{"client of another authority", stranger.At(secure.ClientURL()), ErrRefused},
		{"server wants TLS", cred.Access{Server: strings.Replace(secure.ClientURL(), "tls:", "nats:", 1)}, ErrRefused},
		{"server has no TLS", ours.files(t).At(locked.ClientURL()), ErrRefused},
		{"one refuses, one is away", cred.Access{Server: locked.ClientURL() + "," + nobody}, ErrRefused},
		{"nobody there", cred.Access{Server: nobody}, ErrUnreachable},
		{"no address", cred.Access{}, ErrUnreachable},
		{"bad address", cred.Access{Server: "nats://user:secret@ho st:1"}, cred.ErrURL},
		{"no host", cred.Access{Server: "nats://:4222"}, cred.ErrURL},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		if tt.want == ErrUnreachable {
			ctx, cancel = context.WithTimeout(t.Context(), 150*time.Millisecond)
		}
		c, err := Dial(ctx, tt.o, Options{})
		cancel()
		if c != nil {
			c.Close()
		}
		if !errors.Is(err, tt.want) || tt.want != ErrRefused && errors.Is(err, ErrRefused) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: the error shows the password: %v", tt.name, err)
		}
	}
}

func TestCancelledDialLeavesASilentServer(t *testing.T) {
	defer func(old time.Duration) { connectMax = old }(connectMax)
	connectMax = time.Hour
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		if conn, err := silent.Accept(); err == nil {
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
			// The client answers a greeting only after it has set its own deadline.
			_, _ = conn.Write([]byte("INFO {}\r\n"))
			_, _ = conn.Read(make([]byte, 1))
		}
	}()
	var ended atomic.Bool
	go func() {
		_, err = Dial(ctx, cred.Access{Server: silent.Addr().String()}, Options{})
		ended.Store(true)
	}()
	if wait.For(t, "the end of Dial", ended.Load); !errors.Is(err, context.Canceled) {
		t.Errorf("Dial returns %v", err)
	}
}

func TestDialWithMutualTLS(t *testing.T) {
	checkLeaks(t)
	ours := newAuthority(t)
	s := natstest.Start(t, &server.Options{}, withTLS(ours.config(t)))
	c := dial(t, s, func(o *client) { o.Access = ours.files(t).At(o.Server) })
	if !c.NATS().TLSRequired() {
		t.Error("not over TLS")
	}
}

func TestDialWaitsForAServer(t *testing.T) {
	checkLeaks(t)
	var d eventLog
	free := port.Free(t, 1)[0]
	dialled := make(chan error, 1)
	var c *Conn
	o := client{Access: cred.Access{Server: fmt.Sprintf("nats://127.0.0.1:%d", free)}}
	d.events(&o)
	ctx := t.Context()
	go func() {
		var err error
		c, err = Dial(ctx, o.Access, o.Options)
		dialled <- err
	}()
	wait.For(t, "a failed attempt", func() bool { return d.has("no NATS server reachable: nats://127.0.0.1") })
	natstest.Start(t, &server.Options{}, func(o *server.Options) { o.Port, o.ServerName = free, "late" })
	if err := <-dialled; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	wait.For(t, "connected", func() bool { return d.has("server=late\n") })
}

// A node gives up only after all reachable servers have refused it for RefusedFor.
func TestDialGivesUpAfterLastingRefusal(t *testing.T) {
	checkLeaks(t)
	locked := natstest.Start(t, &server.Options{}, withUser("u", "p"))
	start := time.Now()
	_, err := Dial(t.Context(), cred.Access{Server: locked.ClientURL()}, Options{RefusedFor: 300 * time.Millisecond})
	if took := time.Since(start); !errors.Is(err, ErrRefused) || took < 300*time.Millisecond {
		t.Errorf("%v after %v", err, took)
	}

	var d eventLog
	open := natstest.Start(t, &server.Options{})
	c := dial(t, locked, d.events, func(o *client) { o.Server += "," + open.ClientURL() })
	if got := c.NATS().ConnectedServerId(); got != open.ID() {
		t.Errorf("connected to %s", got)
	}
	if !d.has("refused by the NATS server: " + locked.ClientURL()) {
		t.Errorf("no word of the server that refused: %q", d.lines)
	}
}

func TestDialEndsWithItsContext(t *testing.T) {
	checkLeaks(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("enough")
	cancel(cause)
	if _, err := Dial(ctx, cred.Access{Server: fmt.Sprintf("127.0.0.1:%d", port.Free(t, 1)[0])}, Options{}); !errors.Is(err, cause) || !errors.Is(err, ErrUnreachable) {
		t.Errorf("%v", err)
	}
}

func TestConnectionStaysAfterDialContextEnds(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	c, err := Dial(ctx, cred.Access{Server: s.ClientURL()}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	cancel()
	natstest.Stop(s)
	natstest.Start(t, &server.Options{}, onPort(s))
	wait.For(t, "reconnected", c.NATS().IsConnected)
}

func TestReconnectsAfterLosingTheServer(t *testing.T) {
	checkLeaks(t)
	var d eventLog
	a := natstest.Start(t, &server.Options{}, func(o *server.Options) { o.ServerName = "a" })
	b := natstest.Start(t, &server.Options{}, func(o *server.Options) { o.ServerName = "b" })
	c := dial(t, a, d.events, func(o *client) { o.Server += "," + b.ClientURL() })
	wait.For(t, "first connection", func() bool { return d.has("server=a\n") })
	natstest.Stop(a)
	wait.For(t, "the loss and the other server", func() bool { return d.has("disconnected") && d.has("server=b\n") })
	natstest.Stop(b)
	wait.For(t, "no connection", func() bool { return !c.NATS().IsConnected() })

	// Publish must fail while disconnected. A buffered message would arrive late.
	if err := c.NATS().Publish("x", nil); err == nil {
		t.Error("published without a connection")
	}
	natstest.Start(t, &server.Options{}, onPort(b), func(o *server.Options) { o.ServerName = "again" })
	wait.For(t, "the server is back", func() bool { return d.has("server=again\n") })
}

func TestRefusedReconnectIsReportedAndRetried(t *testing.T) {
	checkLeaks(t)
	ours, theirs := newAuthority(t), newAuthority(t)
	t.Run("credentials", func(t *testing.T) {
		s := natstest.Start(t, &server.Options{}, withUser("u", "p"))
		testRefusalHeals(t, s, login("u", "p"), withUser("u", "other"), withUser("u", "p"))
	})
	t.Run("TLS", func(t *testing.T) {
		s := natstest.Start(t, &server.Options{}, withTLS(ours.config(t)))
		testRefusalHeals(t, s, func(o *client) { o.Access = ours.files(t).At(o.Server) }, withTLS(theirs.config(t)), withTLS(ours.config(t)))
	})
}

func testRefusalHeals(t *testing.T, s *server.Server, us func(*client), refusing, accepting func(*server.Options)) {
	var d eventLog
	c := dial(t, s, us, d.events)
	natstest.Stop(s)
	other := natstest.Start(t, &server.Options{}, onPort(s), refusing)
	wait.For(t, "told of the refusal", func() bool { return d.has("refused true") })
	natstest.Stop(other)
	natstest.Start(t, &server.Options{}, onPort(s), accepting)
	wait.For(t, "connected again", c.NATS().IsConnected)
}

func TestDialReachesInProcessServer(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{}, func(o *server.Options) { o.DontListen = true })
	c := dial(t, s, func(o *client) { o.Server, o.InProcess = "", s })
	if got := c.NATS().ConnectedServerId(); got != s.ID() {
		t.Errorf("connected to %q", got)
	}
}

func TestDialFailsWithMissingCAFile(t *testing.T) {
	_, err := Dial(t.Context(), cred.Access{Server: "127.0.0.1:1", CA: "/nonexistent"}, Options{})
	if err == nil || errors.Is(err, ErrUnreachable) {
		t.Errorf("%v", err)
	}
}

func TestAlternateConnectionUsesAnotherServer(t *testing.T) {
	checkLeaks(t)
	a, b := natstest.Start(t, &server.Options{}), natstest.Start(t, &server.Options{})
	c := dial(t, a, func(o *client) {
		o.Access = o.At(a.ClientURL(), fmt.Sprintf("nats://127.0.0.1:%d", port.Free(t, 1)[0]), b.ClientURL())
	})
	alternate := func(s *server.Server) func() bool {
		return func() bool {
			nc := c.Alternate()
			return nc != nil && nc.ConnectedServerId() == s.ID()
		}
	}
	wait.For(t, "an alternate connection", alternate(b))
	if _, err := c.Alternate().Request("nobody", nil, 20*time.Second); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("a request through it: %v", err)
	}

	// The main connection moves to the alternate's server, so the alternate connection is useless now.
	natstest.Stop(a)
	wait.For(t, "primary on b", func() bool { return c.NATS().ConnectedServerId() == b.ID() })
	wait.For(t, "no alternate on the primary's server", func() bool { return c.Alternate() == nil })
	again := natstest.Start(t, &server.Options{}, onPort(a))
	wait.For(t, "alternate on a", alternate(again))
	natstest.Stop(again)
	wait.For(t, "no alternate", func() bool { return c.Alternate() == nil })
}

func TestFailedAlternateIsReplacedAndMainConnectionCanFollow(t *testing.T) {
	checkLeaks(t)
	first := natstest.Start(t, &server.Options{})
	urls := []string{first.ClientURL()}
	for range 4 {
		urls = append(urls, natstest.Start(t, &server.Options{}).ClientURL())
	}
	c := dial(t, first, func(o *client) { o.Access = o.At(urls...) })
	wait.For(t, "an alternate connection", func() bool { return c.Alternate() != nil })
	failed := c.Alternate()
	wait.For(t, "another alternate connection", func() bool {
		c.AlternateFailed(failed)
		return c.Alternate() != failed
	})
	for _, url := range []string{urls[3], urls[1], urls[4], urls[2]} {
		if err := c.MoveTo(t.Context(), url); err != nil || c.NATS().ConnectedUrl() != url {
			t.Errorf("connected to %s in place of %s: %v", c.NATS().ConnectedUrl(), url, err)
		}
	}
}

func TestExpiredOrRevokedLoginIsARefusal(t *testing.T) {
	for _, text := range []string{"User Authentication Expired", "User Authentication Revoked"} {
		client, server := net.Pipe()
		go func() {
			_, _ = io.WriteString(server, "INFO {}\r\n")
			_, _ = server.Read(make([]byte, 1)) // wait until the client begins to log in
			go func() { _, _ = io.Copy(io.Discard, server) }()
			_, _ = io.WriteString(server, "-ERR '"+text+"'\r\n")
		}()
		dialer := dialFunc(func(_, _ string) (net.Conn, error) { return client, nil })
		if _, err := nats.Connect("127.0.0.1", nats.SetCustomDialer(dialer), nats.Timeout(20*time.Second)); !Refuses(err) {
			t.Errorf("%s: %v is not recognised as a refusal", text, err)
		}
	}
}

// A server's greeting comes before TLS, so a stranger at a dead voter's address can write it.
func TestAddressesFromAStrangerAreNotDialed(t *testing.T) {
	listen := func(serve func(net.Conn)) string {
		return port.Serve(t, func(conn net.Conn) { serve(conn); _ = conn.Close() })
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var greeted atomic.Int32
	var trapped atomic.Bool
	trap := listen(func(net.Conn) { trapped.Store(true) })
	stranger := listen(func(conn net.Conn) {
		if greeted.Add(1) == 4 { // three whole rounds are over
			cancel()
		}
		fmt.Fprintf(conn, "INFO {\"tls_required\":true,\"connect_urls\":[%q]}\r\n", trap)
	})
	cookie, _ := cred.NewCookie(testcookie.Of("stranger"), false)
	keys, err := cred.Derive(cookie, "default")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Dial(ctx, keys.Access(cred.Cluster).At("tls://"+stranger), Options{}); err == nil || greeted.Load() < 4 || trapped.Load() {
		t.Errorf("greeted: %v, dialed the stranger's address: %v, error: %v", greeted.Load(), trapped.Load(), err)
	}
}
