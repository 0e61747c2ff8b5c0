package keys

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

var storeOptions = kv.Options{Cluster: "test", Node: "n1@h", WaitFor: 30 * time.Second, Attempt: 10 * time.Second, Current: func() bool { return true }}

func openBucket(t *testing.T, url string, opts ...nats.Option) (*kv.Store, *nats.Conn) {
	t.Helper()
	nc, err := nats.Connect(url, append(opts, nats.Timeout(time.Minute))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	b, err := kv.Open(t.Context(), nc, storeOptions)
	if err != nil {
		t.Fatal(err)
	}
	return b, nc
}

func loginListIn(t *testing.T, dir string, s *kv.Store) *Logins {
	t.Helper()
	p, err := OpenLogins(dir, slog.New(slog.DiscardHandler), func() (*kv.Store, error) { return s, nil }, func() access.Servers { return access.Servers{} })
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *Logins) addLogin(t *testing.T, name, key string) {
	t.Helper()
	if _, err := p.change(t.Context(), func(l access.Logins) (access.Logins, error) {
		return l.Add(access.Login{Name: name, Role: access.Admin, Key: key}, p.Servers(), time.Now())
	}); err != nil {
		t.Error(err)
	}
}

func (p *Logins) revokeLogin(t *testing.T, name string) {
	t.Helper()
	if _, err := p.change(t.Context(), func(l access.Logins) (access.Logins, error) { return l.Revoke(name) }); err != nil {
		t.Error(err)
	}
}

func (p *Logins) refuses(key string) bool {
	_, err := p.Authorize(service.Asker{Key: key}, time.Now())
	return err != nil
}

// Alice's login was revoked while n2 was down. Then the bucket is lost. n2 returns first, and writes its
// outdated list of logins.
func TestLoginStaysRevokedIfTheBucketIsLost(t *testing.T) {
	first, _ := openBucket(t, natstest.Start(t, &server.Options{ServerName: "alone", JetStream: true}).ClientURL())
	dir1, dir2 := t.TempDir(), t.TempDir()
	n1, n2 := loginListIn(t, dir1, first), loginListIn(t, dir2, first)
	n1.addLogin(t, "alice", "A")
	if _, err := n2.refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	n1.revokeLogin(t, "alice")

	second, _ := openBucket(t, natstest.Start(t, &server.Options{ServerName: "alone", JetStream: true}).ClientURL())
	n1, n2 = loginListIn(t, dir1, second), loginListIn(t, dir2, second)
	n3 := loginListIn(t, t.TempDir(), second) // a new machine
	for _, p := range []*Logins{n2, n1, n3, n2} {
		if _, err := p.refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for name, p := range map[string]*Logins{"n1": n1, "n2": n2, "n3": n3} {
		if all, err := p.refresh(t.Context()); !p.refuses("A") || err != nil || !all[0].Revoked {
			t.Errorf("%s lets alice in: %+v, %v", name, all, err)
		}
	}
}

// Node n2 is paused while Alice's login is revoked, so n2 misses the notification.
func TestLoginRevokedWithoutNotice(t *testing.T) {
	s, _ := openBucket(t, natstest.Start(t, &server.Options{ServerName: "alone", JetStream: true}).ClientURL())
	n1, n2 := loginListIn(t, t.TempDir(), s), loginListIn(t, t.TempDir(), s)
	n2.addLogin(t, "alice", "A")
	alice := service.Asker{Key: "A"}
	if _, err := n2.Identify(t.Context(), alice, true, true); err != nil {
		t.Fatal(err)
	}
	n1.revokeLogin(t, "alice")
	for _, leased := range []bool{false, true} {
		if _, err := n2.Identify(t.Context(), alice, true, leased); err == nil {
			t.Errorf("n2 takes her command; it has a lease: %t", leased)
		}
	}
}

// The node refuses the revoked login and logs a warning. It saves the list of logins as soon as the
// disk has room.
func TestLoginIsRevokedEvenIfTheDiskIsFull(t *testing.T) {
	s, _ := openBucket(t, natstest.Start(t, &server.Options{ServerName: "alone", JetStream: true}).ClientURL())
	dir := t.TempDir()
	p := loginListIn(t, dir, s)
	var log bytes.Buffer
	p.log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	p.addLogin(t, "alice", "A")
	path := p.path
	p.path = filepath.Join(dir, "missing", loginsFile) // the directory does not exist, so every write fails
	p.revokeLogin(t, "alice")
	if !p.refuses("A") || !strings.Contains(log.String(), "can't write the list of logins") {
		t.Errorf("alice is refused: %t; the log says %q", p.refuses("A"), &log)
	}
	p.path = path
	if _, err := p.refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	if again := loginListIn(t, dir, s); !again.entries[0].Revoked {
		t.Error("the revocation is not on the disk")
	}
}

// Two users create logins at the same time, on different nodes.
func TestConcurrentlyCreatedLoginsAreAllKept(t *testing.T) {
	s, _ := openBucket(t, natstest.Start(t, &server.Options{ServerName: "alone", JetStream: true}).ClientURL())
	nodes := []*Logins{loginListIn(t, t.TempDir(), s), loginListIn(t, t.TempDir(), s)}
	var both sync.WaitGroup
	for i, p := range nodes {
		both.Go(func() {
			for j := range 20 {
				p.addLogin(t, "x", fmt.Sprint(i, "-", j))
			}
		})
	}
	both.Wait()
	if all, err := nodes[0].refresh(t.Context()); err != nil || len(all) != 40 {
		t.Errorf("%d logins, %v", len(all), err)
	}
}

// An external NATS server still accepts a login that was removed from the list of logins. The node
// must refuse that login, but accept logins that an operator created with the nsc tool.
func TestUnlistedLoginIsRefusedOnExternalNATS(t *testing.T) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	key, err := pair.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	for _, external := range []bool{true, false} {
		p := loginListIn(t, t.TempDir(), nil)
		p.Servers = func() access.Servers { return access.Servers{External: external} }
		if err := p.adopt(nil); err != nil {
			t.Fatal(err)
		}
		for asker, refused := range map[service.Asker]bool{
			{Key: key}: external, {Key: key, Name: "made-with-nsc"}: false, {Key: "user-with-password"}: false, {}: false,
		} {
			if _, err := p.Authorize(asker, time.Now()); (err != nil) != refused {
				t.Errorf("external %t, %+v: %v", external, asker, err)
			}
		}
	}
}

// cable is a network connection that can be cut and restored.
type cable struct {
	cut atomic.Bool
	mu  sync.Mutex
	all []net.Conn
}

func (c *cable) Dial(network, address string) (net.Conn, error) {
	if c.cut.Load() {
		return nil, net.ErrClosed
	}
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all, conn)
	return conn, nil
}

func (c *cable) breaks() {
	c.cut.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.all {
		_ = conn.Close()
	}
}

// A node is cut off while Alice's login is revoked. The node must refuse her as soon as it reconnects.
func TestLoginRevokedDuringAPartitionIsRefused(t *testing.T) {
	url := natstest.Start(t, &server.Options{ServerName: "alone", JetStream: true}).ClientURL()
	s, _ := openBucket(t, url)
	one := loginListIn(t, t.TempDir(), s)
	one.addLogin(t, "alice", "A")
	var c cable
	cutOff, nc := openBucket(t, url, nats.SetCustomDialer(&c), nats.ReconnectWait(10*time.Millisecond), nats.MaxReconnects(-1))
	two := loginListIn(t, t.TempDir(), cutOff)
	store := &link.Store{
		NATS: nc, Opts: storeOptions, Log: two.log, Roster: roster.New(roster.Settings{}), Server: new(atomic.Pointer[embedded.Server]),
		Loaded: two.Wake, Fatal: func(err error) { t.Error(err) },
	}
	ctx, end := context.WithCancel(t.Context())
	var follows sync.WaitGroup
	follows.Go(func() { _ = store.Watch(ctx, func(policy.View) {}) })
	follows.Go(func() {
		two.Follow(ctx, nc, "test")
	})
	t.Cleanup(func() { end(); follows.Wait() })
	wait.For(t, "the node lets alice in", func() bool { return !two.refuses("A") })
	c.breaks()
	wait.For(t, "the node is cut off", func() bool { return !nc.IsConnected() })
	one.revokeLogin(t, "alice")
	c.cut.Store(false)
	wait.For(t, "the node refuses alice", func() bool { return two.refuses("A") })
}
