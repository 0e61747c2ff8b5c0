//go:build linux

package integration

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/testcookie"
)

// loginLimiter is a NATS login check that accepts each key a limited number of times.
type loginLimiter struct {
	mu   sync.Mutex
	left map[string]int
}

// Check implements server.Authentication.
func (d *loginLimiter) Check(c server.ClientAuthentication) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := c.GetOpts().Nkey
	d.left[key]--
	return d.left[key] >= 0
}

func (d *loginLimiter) allow(key string, times int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.left[key] = times
}

func keyOf(t *testing.T, c manager.Cookie) string {
	t.Helper()
	a, err := cred.Derive(c, "default")
	if err != nil {
		t.Fatal(err)
	}
	return a.PublicKey(cred.Cluster)
}

// TestNodeReturnsToOldKeyIfNewOneIsRefused: a server accepts the new key for a test connection, and
// then refuses it. The node must keep its session and return to the old key. When asked again, the
// node switches to the new key.
func TestNodeReturnsToOldKeyIfNewOneIsRefused(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := configuredCluster(t, "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw]}]\n")
	second := rig.Cookie(t, testcookie.Of("next"))
	oldKey, newKey := keyOf(t, c.Cookie), keyOf(t, second)
	const always = 1 << 30
	logins := &loginLimiter{left: map[string]int{oldKey: always}}
	s := natstest.Start(t, &server.Options{JetStream: true, CustomClientAuthentication: logins, AlwaysEnableNonce: true})
	n := c.Boot("node1", func(o *manager.Options) {
		o.NATS.Server, o.NewCluster = s.ClientURL(), true
		o.Cookies = func() ([]manager.Cookie, error) { return []manager.Cookie{second}, nil }
	})
	t.Cleanup(func() { c.Halt("node1") }) // the node must stop before the server does
	<-n.Connected()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := n.StartApp(ctx, "myapp", ""); err != nil {
		t.Fatal(err)
	}
	before, err := n.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}

	a, b := c.Cookie.Fingerprint("default"), second.Fingerprint("default")
	both, turned := access.Cookies{Use: a, Also: b}, access.Cookies{Use: b, Also: a}
	if got, err := n.Unstable().ChangeCookies(ctx, both); err != nil || got != both {
		t.Fatalf("accept: %v, %v", got, err)
	}
	for allowed, want := range []error{unstable.ErrCookieKey, nil} {
		logins.allow(newKey, allowed)
		got, err := n.Unstable().ChangeCookies(ctx, turned)
		if err == nil || got != both || want != nil && !errors.Is(err, want) {
			t.Errorf("use, when %d may come in by the new key: %v, %v", allowed, got, err)
		}
		if got, err := n.Unstable().CookieState(); err != nil || got != both {
			t.Errorf("it goes by %v, %v", got, err)
		}
	}
	logins.allow(newKey, always)
	for _, state := range []access.Cookies{turned, {Use: b}} {
		if got, err := n.Unstable().ChangeCookies(ctx, state); err != nil || got != state {
			t.Fatalf("turn to %v: %v, %v", state, got, err)
		}
	}
	logins.allow(oldKey, 0)
	after, err := n.Status(ctx)
	if err != nil || len(after.Nodes) != 1 || after.Nodes[0].Session != before.Nodes[0].Session || before.Nodes[0].Session == "" {
		t.Errorf("nodes %+v, before %+v, %v", after.Nodes, before.Nodes, err)
	}
	if len(after.Apps) != 1 || after.Apps[0].Epoch != 1 || after.Apps[0].State != manager.AppRunning {
		t.Errorf("apps %+v", after.Apps)
	}
}
