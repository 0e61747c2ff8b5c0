//go:build linux

package integration

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// TestGoAppKeepsConnectionInCookieRotation: a Go program rotates its node's
// cookie. The app keeps its NATS connection. A wrong step or a missing cookie
// is refused and changes nothing.
func TestGoAppKeepsConnectionInCookieRotation(t *testing.T) {
	t.Parallel()
	c := configuredCluster(t, "distributed: [{app: myapp, timeout: 2s, nodes: [node1@lxw]}]\n")
	second := rig.Cookie(t, testcookie.Of("next"))
	conns := make(chan *nats.Conn, 1)
	app := manager.Func(func(ctx context.Context, s manager.Start) error {
		nc, err := nats.Connect(s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign), nats.Secure(s.NATS.TLS()),
			nats.CustomInboxPrefix(s.NATS.Inbox), nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond))
		if err != nil {
			return err
		}
		conns <- nc
		<-ctx.Done()
		nc.Close()
		return nil
	})
	n := c.Boot("node1", func(o *manager.Options) {
		o.Cookies = func() ([]manager.Cookie, error) { return []manager.Cookie{second}, nil }
		o.Apps = map[string]func() manager.Application{"myapp": func() manager.Application { return app }}
	})
	<-n.Connected()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if err := n.StartApp(ctx, "myapp", ""); err != nil {
		t.Fatal(err)
	}
	nc := <-conns
	runtime.GC() // only the app still refers to its login

	a, b := c.Cookie.Fingerprint("default"), second.Fingerprint("default")
	for want, state := range map[error]access.Cookies{
		unstable.ErrCookieStep: {Use: b}, unstable.ErrNoCookie: {Use: a, Also: "0123456789abcdef"},
	} {
		if got, err := n.Unstable().ChangeCookies(ctx, state); !errors.Is(err, want) || got != (access.Cookies{Use: a}) {
			t.Errorf("turn to %v: %v, %v", state, got, err)
		}
	}
	for _, state := range []access.Cookies{{Use: a, Also: b}, {Use: b, Also: a}, {Use: b}} {
		if got, err := n.Unstable().ChangeCookies(ctx, state); err != nil || got != state {
			t.Fatalf("turn to %v: %v, %v", state, got, err)
		}
	}
	wait.Seeing(t, "the app has connected again", func() (string, bool) {
		ok := nc.Stats().Reconnects > 0 && nc.Publish("regent.default.app.myapp.x", nil) == nil && nc.FlushTimeout(time.Second) == nil
		return fmt.Sprint(nc.Status(), nc.LastError()), ok
	})
	if got, err := n.Unstable().CookieState(); err != nil || got != (access.Cookies{Use: b}) {
		t.Errorf("it goes by %v, %v", got, err)
	}
	doc, err := n.Status(ctx)
	if err != nil || len(doc.Apps) != 1 || doc.Apps[0].Epoch != 1 || doc.Apps[0].State != manager.AppRunning {
		t.Errorf("apps %+v, %v", doc.Apps, err)
	}
}
