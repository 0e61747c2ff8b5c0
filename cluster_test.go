package regent_test

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

func newCookie() string {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	return hex.EncodeToString(secret)
}

// freePeer returns an address whose two ports are reserved for this test.
func freePeer(t *testing.T, host string) string {
	_, number, _ := net.SplitHostPort(port.Peer(t))
	l, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Skipf("can't listen on %s", host)
	}
	_ = l.Close()
	return host + ":" + number
}

// lab runs the peers of a cluster inside the test. It fails the test if two copies of a function overlap.
type lab struct {
	t      *testing.T
	peers  []string
	cookie string
	dirs   []string
	up     []*regent.Cluster
	stops  []func()

	mu     sync.Mutex
	runsOn map[string]string
}

func newLab(t *testing.T, hosts ...string) *lab {
	l := &lab{t: t, cookie: newCookie(), runsOn: map[string]string{}}
	for _, host := range hosts {
		l.peers, l.dirs = append(l.peers, freePeer(t, host)), append(l.dirs, t.TempDir())
		l.up, l.stops = append(l.up, nil), append(l.stops, func() {})
	}
	t.Cleanup(func() {
		var all sync.WaitGroup
		for _, stop := range l.stops {
			all.Go(stop)
		}
		all.Wait()
	})
	return l
}

func (l *lab) cluster(i int, functions ...string) *regent.Cluster {
	c := &regent.Cluster{Self: l.peers[i], Peers: l.peers, Cookie: l.cookie, Dir: l.dirs[i]}
	c.Logger = slog.New(slog.NewTextHandler(l.t.Output(), nil))
	for _, name := range functions {
		_ = c.Go(name, func(ctx context.Context, _ regent.Start) error { // Run returns the error
			if other := l.swap(name, c.Self); other != "" {
				l.t.Errorf("%s runs on %s and %s", name, other, c.Self)
			}
			<-ctx.Done()
			l.swap(name, "")
			return nil
		})
	}
	return c
}

func (l *lab) swap(function, peer string) (before string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before, l.runsOn[function] = l.runsOn[function], peer
	return before
}

// run replaces the program of a peer.
func (l *lab) run(i int, c *regent.Cluster) {
	l.stop(i)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := c.Run(ctx); err != nil {
			l.t.Errorf("Run on %s: %v", c.Self, err)
		}
	})
	l.up[i], l.stops[i] = c, func() { cancel(); running.Wait() }
}

func (l *lab) stop(i int) {
	l.stops[i]()
	l.up[i] = nil
}

// await waits until the function runs on a peer, and all peers that are up say so.
func (l *lab) await(function string, on int) {
	l.t.Helper()
	wait.Seeing(l.t, function+" on "+l.peers[on], func() (string, bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		seen := []string{l.runsOn[function]}
		for _, c := range l.up {
			if c != nil {
				seen = append(seen, c.Owner(function))
			}
		}
		return fmt.Sprintf("%q", seen), slices.Equal(slices.Compact(slices.Clone(seen)), l.peers[on:on+1])
	})
}

func TestAFunctionMovesWhenItsPeerEnds(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1", "localhost", "127.0.0.1")
	var conns []*nats.Conn
	for i := range l.peers {
		c := l.cluster(i, "billing")
		if i < 2 {
			l.run(i, c)
		}
		nc, err := c.NATS(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, nc)
		if i == 2 {
			l.run(i, c)
		}
	}
	l.await("billing", 0)
	for i, nc := range conns {
		_, number, _ := net.SplitHostPort(l.peers[i])
		wait.Seeing(t, "a connection to the own server", func() (string, bool) {
			return nc.ConnectedAddr(), strings.HasSuffix(nc.ConnectedAddr(), ":"+number)
		})
	}

	first := l.up[0]
	l.stop(0)
	l.await("billing", 1)
	if _, err := first.NATS(t.Context()); err == nil || !conns[0].IsClosed() || first.Owner("billing") != "" {
		t.Errorf("after Run: NATS returns %v, the connection is %v, and the owner is %q", err, conns[0].Status(), first.Owner("billing"))
	}
	if _, err := conns[1].Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(m.Data) }); err != nil {
		t.Fatal(err)
	}
	wait.Seeing(t, "an answer from another peer", func() (string, bool) {
		_, err := conns[2].Request("echo", nil, time.Second)
		return fmt.Sprint(err), err == nil
	})
	if owner := l.up[1].Owner("unknown"); owner != "" {
		t.Errorf("an unknown function has the owner %q", owner)
	}
}

func TestAFunctionThatEndsEarlyIsCalledAgain(t *testing.T) {
	t.Parallel()
	l := newLab(t, "[::1]")
	c := l.cluster(0, "steady")
	ends := map[string]func() error{
		"fails":   func() error { return errors.New("no luck") },
		"panics":  func() error { panic("no luck") },
		"returns": func() error { return nil },
	}
	calls := map[string]*atomic.Int32{}
	for name, end := range ends {
		calls[name] = new(atomic.Int32)
		_ = c.Go(name, func(context.Context, regent.Start) error { calls[name].Add(1); return end() })
	}
	l.run(0, c)
	want := int32(5) // more than the limit of restarts, after which the node pauses for ten seconds
	if scope.Short(t) {
		want = 2
	}
	for name, count := range calls {
		wait.Seeing(t, "further calls of "+name, func() (string, bool) { return fmt.Sprint(count.Load()), count.Load() >= want })
	}
	l.await("steady", 0)
	if err := c.Go("late", idle); err == nil || !strings.Contains(err.Error(), "before Run") {
		t.Errorf("Go after Run: %v", err)
	}
	if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "called before") {
		t.Errorf("a second Run: %v", err)
	}
}

func TestOwnerKnowsNobodyAfterRun(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1", "127.0.0.1", "127.0.0.1")
	for i := range l.peers {
		l.run(i, l.cluster(i, "billing"))
	}
	l.await("billing", 0)
	standby := l.up[2]
	l.stop(2)
	if owner := standby.Owner("billing"); owner != "" {
		t.Errorf("the owner is %q", owner)
	}
}

// logText is a log that a test may read while it grows.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestALonePeerSaysThatTheFirstBootNeedsAll(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1", "127.0.0.1", "127.0.0.1")
	c, log := l.cluster(0, "billing"), new(logText)
	c.Logger = slog.New(slog.NewTextHandler(log, nil))
	l.run(0, c)
	wait.Seeing(t, "the cause in the log", func() (string, bool) {
		text := log.String()
		return text, strings.Contains(text, "the very first boot needs all voters") && strings.Contains(text, "connected to NATS")
	})
	if text := log.String(); strings.Contains(text, ":4222") {
		t.Errorf("the log names a port that no peer has:\n%s", text)
	}
}

func TestRunExplainsATakenPort(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.0.0.1", "127.0.0.1", "127.0.0.1")
	addr, err := net.ResolveTCPAddr("tcp", l.peers[0])
	if err != nil {
		t.Fatal(err)
	}
	addr.Port += 2000
	taken, err := net.ListenTCP("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	if err := l.cluster(0, "billing").Run(t.Context()); err == nil || !strings.Contains(err.Error(), "its port plus 2000") {
		t.Errorf("Run returns %v", err)
	}
}

func TestRunAsksForDirIfThereIsNoHome(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("XDG_STATE_HOME", "")
	self := freePeer(t, "127.0.0.1")
	c := regent.Cluster{Self: self, Peers: []string{self}, Cookie: newCookie()}
	if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "Set Dir") {
		t.Errorf("Run returns %v", err)
	}
}

func idle(ctx context.Context, _ regent.Start) error { <-ctx.Done(); return nil }

func TestRunNamesEachMistake(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(c *regent.Cluster){
		`"d", but it must be one of the Peers`: func(c *regent.Cluster) { c.Self = "d" },
		"there are no Peers":                   func(c *regent.Cluster) { c.Peers = nil },
		"Add a third peer":                     func(c *regent.Cluster) { c.Peers = c.Peers[:2] },
		"openssl rand -hex 32":                 func(c *regent.Cluster) { c.Cookie = "secret" },
		"Raise Lease to 4s":                    func(c *regent.Cluster) { c.Lease = 3 * time.Second },
		`"Europe/Bonn" is no time zone`:        func(c *regent.Cluster) { _ = c.Cron("report", "CRON_TZ=Europe/Bonn @daily", idle) },
		"Give it a unit":                       func(c *regent.Cluster) { c.Grace = 5 },
		"another function has this name":       func(c *regent.Cluster) { _ = c.Cron("billing", "@daily", idle) },
		`' ' is not allowed`:                   func(c *regent.Cluster) { _ = c.Go("my job", idle) },
		`"report": it is nil`:                  func(c *regent.Cluster) { _ = c.Go("report", nil) },
		`the cron line "61 * * * *"`:           func(c *regent.Cluster) { _ = c.Cron("report", "61 * * * *", idle) },
		`the cron line ""`:                     func(c *regent.Cluster) { _ = c.Cron("report", "", idle) },
	} {
		c := regent.Cluster{Self: "a", Peers: []string{"a", "b", "c"}, Cookie: newCookie(), Dir: t.TempDir()}
		_ = c.Go("billing", idle)
		spoil(&c)
		if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Run returns %v, want %q", err, want)
		}
	}
}
