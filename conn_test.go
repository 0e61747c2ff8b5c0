package regent_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// replicaLease outlasts the pauses of a busy machine. On a new server, the first function starts after this time.
const replicaLease = 8 * time.Second

// fleet runs replicas inside the test, on a server of their own. It fails the test if two copies of a function overlap.
type fleet struct {
	t       *testing.T
	options server.Options
	server  *server.Server

	mu     sync.Mutex
	runsOn map[string]string
	causes map[string]error // why each function was last told to return
}

// member is one replica.
type member struct {
	*regent.Cluster
	cancel context.CancelFunc
	result func() error // waits for Run
}

func newFleet(t *testing.T) *fleet {
	t.Parallel()
	f := &fleet{t: t, options: server.Options{JetStream: true}, runsOn: map[string]string{}, causes: map[string]error{}}
	f.server = natstest.Start(t, &f.options)
	return f
}

// cluster returns a replica that has not begun. A late function must not end all tests, so it has OnLate.
func (f *fleet) cluster(self string, functions ...string) *regent.Cluster {
	c := &regent.Cluster{
		Conn: natstest.Connect(f.t, f.server.ClientURL(), nats.IgnoreAuthErrorAbort()), Self: self, Lease: replicaLease,
		Logger: slog.New(slog.DiscardHandler), OnLate: func(name string) { f.t.Errorf("%s is late on %s", name, self) },
	}
	for _, name := range functions {
		_ = c.Go(name, func(ctx context.Context, _ regent.Start) error { // Run returns the error
			if before := f.note(name, self, nil); before != "" {
				promise.Broken(f.t, "%s starts on %s while it runs on %s", name, self, before)
			}
			<-ctx.Done()
			f.note(name, "", context.Cause(ctx))
			return ctx.Err()
		})
	}
	return c
}

func (f *fleet) note(function, self string, cause error) (before string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before = f.runsOn[function]
	f.runsOn[function] = self
	if cause != nil {
		f.causes[function] = cause
	}
	return before
}

func (f *fleet) seen(function string) (self string, cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.runsOn[function], f.causes[function]
}

func (f *fleet) run(c *regent.Cluster) *member {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	m := &member{Cluster: c, cancel: cancel, result: sync.OnceValue(func() error { return <-ended })}
	f.t.Cleanup(func() { _ = m.stop() }) // a test that cares for the result has asked for it
	return m
}

func (m *member) stop() error {
	m.cancel()
	return m.result()
}

// await returns how many functions each replica runs, as soon as all run and all these members know where.
func (f *fleet) await(functions []string, members ...*member) (loads map[string]int) {
	f.t.Helper()
	wait.Seeing(f.t, "all functions run, and all replicas know it", func() (string, bool) {
		loads = map[string]int{}
		for _, m := range members {
			state := m.State()
			for _, name := range functions {
				self, _ := f.seen(name)
				if self == "" || !state.Ready || state.Functions[name].Owner != self || m.Owner(name) != self {
					return fmt.Sprintf("%s runs on %q, and %s has %+v", name, self, m.Self, state), false
				}
				if m.Self == self {
					loads[self]++
				}
			}
		}
		return "", true
	})
	return loads
}

func TestReplicasShareTheirFunctions(t *testing.T) {
	f := newFleet(t)
	var names []string
	for i := range 30 {
		names = append(names, fmt.Sprint("tenant", i))
	}
	a, b, c := f.run(f.cluster("10.0.0.1:80", names...)), f.run(f.cluster("http://b/x y", names...)), f.run(f.cluster("c", names...))
	if loads := f.await(names, a, b, c); loads[a.Self] != 10 || loads[b.Self] != 10 {
		t.Errorf("the replicas run %v", loads)
	}

	d := f.run(f.cluster("d", names...))
	if loads := f.await(names, a, b, c, d); loads["d"] != 0 {
		t.Errorf("a new replica has taken running functions: %v", loads)
	}
	before := a.State()
	if err := a.stop(); err != nil || a.State().Ready {
		t.Errorf("Run has returned %v, and left %+v", err, a.State())
	}
	f.await(names, b, c, d)
	for name, was := range before.Functions {
		_, cause := f.seen(name)
		if was.Owner == a.Self && (!errors.Is(cause, manager.ErrAppStopped) || d.State().Functions[name].Epoch <= was.Epoch) {
			t.Errorf("%s was %+v, has ended with %v, and is %+v", name, was, cause, d.State().Functions[name])
		}
	}

	d.Conn.Close()
	if err := d.result(); !errors.Is(err, nats.ErrConnectionClosed) || !strings.Contains(err.Error(), "only after Run has returned") {
		t.Errorf("after the close, Run has returned %v", err)
	}
	for _, name := range names {
		if self, _ := f.seen(name); self == "d" {
			t.Errorf("%s runs after Run has returned", name)
		}
	}
}

func TestAReplicaCallsACrashedFunctionAgain(t *testing.T) {
	f := newFleet(t)
	var calls atomic.Int32
	crashes := func(ctx context.Context, s regent.Start) error {
		switch calls.Add(1) {
		case 1:
			return nil
		case 2:
			panic("boom")
		}
		return idle(ctx, s)
	}
	first, later := f.cluster(""), f.cluster("later")
	_, _ = first.Go("relay", crashes), later.Go("relay", crashes) // Run returns the errors
	f.run(first)
	wait.For(t, "the third call", func() bool { return calls.Load() >= 3 })

	f.run(later)
	host, _ := os.Hostname()
	wait.Seeing(t, "a later replica knows the owner and the crash", func() (string, bool) {
		relay := later.State().Functions["relay"]
		return fmt.Sprintf("%+v", relay), relay.Owner == host && relay.Epoch >= 3 && !relay.Ended.IsZero() && strings.Contains(fmt.Sprint(relay.Err), "panic: boom")
	})
}

func TestAReplicaOutlivesAnOutageAndALateFunction(t *testing.T) {
	f := newFleet(t)
	c := f.cluster("a", "relay")
	late, release := make(chan string, 1), make(chan struct{})
	c.OnLate = func(name string) { late <- name }
	var calls atomic.Int32
	_ = c.Go("hangs", func(ctx context.Context, _ regent.Start) error { // Run returns the error
		calls.Add(1)
		<-ctx.Done()
		<-release
		return nil
	})
	a := f.run(c)
	f.await([]string{"relay"}, a)
	wait.For(t, "the first call", func() bool { return calls.Load() == 1 })

	natstest.Stop(f.server)
	wait.For(t, "the state shows the outage", func() bool { s := a.State(); return !s.Ready && !s.Quorum })
	wait.For(t, "OnLate is called", func() bool { return len(late) == 1 })
	close(release)
	if _, cause := f.seen("relay"); <-late != "hangs" || !errors.Is(cause, manager.ErrFenced) || a.Owner("hangs") != "" {
		t.Errorf("relay has ended with %v, and the state is %+v", cause, a.State())
	}

	natstest.Start(t, &f.options)
	f.await([]string{"relay"}, a)
	wait.For(t, "the second call", func() bool { return calls.Load() == 2 })
	if err := a.stop(); err != nil {
		t.Error(err)
	}
}

func TestAReplicaGivesUpAFunctionThatIgnoresItsStop(t *testing.T) {
	scope.Slow(t)
	f := newFleet(t)
	c := f.cluster("a")
	var calls, late atomic.Int32
	c.OnLate = func(string) { late.Add(1) }
	_ = c.Go("hangs", func(context.Context, regent.Start) error { // Run returns the error
		calls.Add(1)
		<-t.Context().Done()
		return nil
	})
	a := f.run(c)
	wait.For(t, "the call", func() bool { return calls.Load() == 1 })
	b := f.run(f.cluster("b", "hangs"))
	if err := a.stop(); err != nil || late.Load() != 1 {
		t.Errorf("Run has returned %v after %d calls of OnLate", err, late.Load())
	}
	f.await([]string{"hangs"}, b)
}

func TestNATSConnectsLikeConn(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, &server.Options{JetStream: true, Username: "u", Password: "p"})
	closed := func(*nats.Conn) {}
	c := &regent.Cluster{Conn: natstest.Connect(t, s.ClientURL(), nats.UserInfo("u", "p"), nats.ClosedHandler(closed)), Logger: slog.New(slog.DiscardHandler)}
	m := (&fleet{t: t}).run(c)
	nc, err := c.NATS(t.Context())
	if err != nil || nc == c.Conn || !nc.IsConnected() || nc.Opts.ClosedCB != nil {
		t.Fatalf("NATS has returned %v, %v", nc, err)
	}
	if err := m.stop(); err != nil || !nc.IsClosed() || c.Conn.IsClosed() {
		t.Errorf("Run has returned %v. The new connection is %v, and Conn is %v", err, nc.Status(), c.Conn.Status())
	}
}

func TestRunNamesEachMistakeWithConn(t *testing.T) {
	t.Parallel()
	connect := func(o server.Options) *nats.Conn {
		return natstest.Connect(t, natstest.Start(t, &o).ClientURL(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	}
	restricted := func(may server.Permissions) *nats.Conn {
		return connect(server.Options{JetStream: true, NoAuthUser: "u", Users: []*server.User{{Username: "u", Password: "p", Permissions: &may}}})
	}
	deny := func(subject string) *server.SubjectPermission {
		return &server.SubjectPermission{Deny: []string{subject}}
	}
	plain, closed := connect(server.Options{}), connect(server.Options{})
	closed.Close()
	var all sync.WaitGroup
	for want, c := range map[string]*regent.Cluster{
		"remove those three":                      {Conn: plain, Peers: []string{"a"}},
		"remove Conn":                             {Conn: plain, Dir: "x"},
		"the limit is 255":                        {Conn: plain, Self: strings.Repeat("x", 256)},
		"Raise Lease":                             {Conn: plain, Lease: time.Second},
		"connection closed. Close it only after":  {Conn: closed},
		"start the NATS servers with JetStream":   {Conn: plain},
		"the rights that docs/nats.md lists":      {Conn: restricted(server.Permissions{Publish: deny("$JS.API.>")})},
		`Publish to "regent.default.singleton.`:   {Conn: restricted(server.Permissions{Publish: deny("regent.default.singleton.>")})},
		`Subscription to "regent.default.kv.sing`: {Conn: restricted(server.Permissions{Subscribe: deny("regent.default.kv.>")})},
	} {
		all.Go(func() {
			c.Logger = slog.New(slog.DiscardHandler)
			_, _ = c.Go("one", idle), c.Cron("two", "@daily", idle) // Run returns the errors
			ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
			defer cancel()
			if err := c.Run(ctx); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("Run has returned %v, want an error with %q", err, want)
			}
		})
	}
	all.Wait()
}

// A program that asks "am I the owner?" must not hear yes for the record of its former life.
func TestARestartedReplicaDoesNotTakeItselfForTheOwner(t *testing.T) {
	f := newFleet(t)
	crashed := f.run(f.cluster("a", "relay"))
	f.await([]string{"relay"}, crashed)
	epoch := crashed.State().Functions["relay"].Epoch
	crashed.Conn.Close()
	if err := crashed.result(); err == nil {
		t.Error("Run has returned nil for a closed connection")
	}
	next := f.run(f.cluster("a", "relay"))
	wait.For(t, "the replica is ready", func() bool { return next.State().Ready })
	if s := next.State().Functions["relay"]; s.Owner != "" && s.Epoch == epoch {
		t.Errorf("the state is %+v", s)
	}
}
