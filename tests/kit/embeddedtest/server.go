package embeddedtest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// Cookie is shared by all servers of this package. The servers do not accept
// OtherCookie.
var (
	Cookie      = testcookie.Of("all tests")
	OtherCookie = testcookie.Of("others")
)

// ClusterName is the name of every cluster that this package starts.
const ClusterName = "test"

// stopMax is the timeout for stopping one server. It allows for a busy machine.
const stopMax = 30 * time.Second

var (
	cookie      = sync.OnceValues(func() (cred.Cookie, error) { return cred.NewCookie(Cookie, false) })
	otherCookie = sync.OnceValues(func() (cred.Cookie, error) { return cred.NewCookie(OtherCookie, false) })
)

// Authority returns the keys derived from Cookie.
func Authority(t testing.TB) *cred.Authority { return derive(t, cookie) }

// OtherAuthority returns the keys derived from OtherCookie.
func OtherAuthority(t testing.TB) *cred.Authority { return derive(t, otherCookie) }

func derive(t testing.TB, cookie func() (cred.Cookie, error)) *cred.Authority {
	t.Helper()
	c, err := cookie()
	if err != nil {
		t.Fatal(err)
	}
	a, err := cred.Derive(c, ClusterName)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// Options returns the options of a standalone server on a free port, with its own data directory. A
// test can change them.
func Options(t testing.TB, name string) embedded.Options {
	t.Helper()
	return embedded.Options{Name: name, Authority: Authority(t), DataDir: t.TempDir(), ClientListen: "127.0.0.1:0"}
}

// Start starts a standalone server in this process and waits until JetStream is ready.
func Start(t testing.TB) *embedded.Server {
	t.Helper()
	return StartWith(t, Options(t, "single@test"))
}

// StartWith runs a server in this process until the test ends.
func StartWith(t testing.TB, o embedded.Options) *embedded.Server {
	t.Helper()
	if len(o.Voters) > 1 {
		scope.System(t)
	}
	CheckLeaks(t)
	s, err := embedded.Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Stop(t, s) })
	if len(o.Voters) <= 1 {
		WaitReady(t, s)
	}
	return s
}

// Stop shuts s down. A second call does nothing.
func Stop(t testing.TB, s *embedded.Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stopMax)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

// WaitReady fails the test if JetStream is not ready in time.
func WaitReady(t testing.TB, s *embedded.Server) {
	t.Helper()
	wait.For(t, "JetStream at "+s.ClientURL()+" is ready", s.Ready)
}

// checked has the tests for which CheckLeaks was already called.
var checked sync.Map

// CheckLeaks fails the test if goroutines started after the first call still
// run when the test ends. Cleanups that are registered later run before this
// check.
func CheckLeaks(t testing.TB) {
	t.Helper()
	if _, twice := checked.LoadOrStore(t, true); twice {
		return
	}
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() {
		checked.Delete(t)
		var left error
		for deadline := time.Now().Add(stopMax); !t.Failed() && time.Now().Before(deadline); {
			if left = goleak.Find(before); left == nil { // Find itself waits a little
				return
			}
		}
		if left != nil {
			t.Error(left)
		}
	})
}

// Connect connects to url as the application user. The connection stays with that server, also
// after restarts.
func Connect(t testing.TB, a *cred.Authority, url string, more ...nats.Option) *nats.Conn {
	t.Helper()
	return connect(t, a, cred.Cluster, url, append(more, nats.IgnoreDiscoveredServers())...)
}

func connect(t testing.TB, a *cred.Authority, u cred.User, url string, more ...nats.Option) *nats.Conn {
	t.Helper()
	opts, err := a.Access(u).Options(t.Name())
	if err != nil {
		t.Fatal(err)
	}
	opts = append(opts, nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.Timeout(10*time.Second), nats.IgnoreAuthErrorAbort())
	nc, err := nats.Connect(url, append(opts, more...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}
