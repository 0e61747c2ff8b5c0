package managertest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/managertest"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// web is an app with a worker process. It fails the test if two workers run at once.
type web struct {
	t       *testing.T
	workers *atomic.Int32
	events  chan string
	node    manager.NodeName
}

func (w *web) Start(_ context.Context, s manager.Start) error {
	if w.node = manager.NodeOf(s).Name(); w.workers.Add(1) > 1 {
		promise.Broken(w.t, "a worker still runs when the app starts on %s", s.Node)
	}
	w.events <- fmt.Sprintf("%s on %s", s.StartType, s.Node)
	_, err := s.Processes.Go(func(ctx context.Context, _ *proc.Self) error {
		<-ctx.Done()
		w.workers.Add(-1)
		return nil
	})
	return err
}

func (w *web) Run(ctx context.Context) error {
	if <-ctx.Done(); errors.Is(context.Cause(ctx), manager.ErrFenced) {
		w.events <- "fenced on " + string(w.node)
	}
	return nil
}

func (w *web) Stop(context.Context) error { w.events <- "stopped on " + string(w.node); return nil }

// start starts a cluster with the app web. The function checks the next events of the app.
func start(t *testing.T, yaml string) (*managertest.Cluster, func(...string)) {
	config, err := manager.LoadConfig(writeConfig(t, yaml))
	if err != nil {
		t.Fatal(err)
	}
	events, workers := make(chan string, 100), new(atomic.Int32)
	c := managertest.Start(t, manager.Options{Config: config, Apps: map[string]func() manager.Application{
		"web": func() manager.Application { return &web{t: t, workers: workers, events: events} },
	}})
	return c, func(want ...string) {
		t.Helper()
		var got []string
		for len(events) > 0 {
			got = append(got, <-events)
		}
		if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// The lease is longer than the patience of Await, so the failover needs the proof of death.
func TestKillAndRevive(t *testing.T) {
	t.Parallel()
	c, expect := start(t, `
lease: 5m
distributed: [{app: web, timeout: 0s, nodes: [n1@a.invalid, n2@b.invalid]}]`)
	c.Await("web", "n1@a.invalid")
	expect("normal on n1@a.invalid")
	for range 2 {
		c.Kill("n1@a.invalid")
		c.Await("web", "n2@b.invalid")
		expect("fenced on n1@a.invalid", "failover on n2@b.invalid")
		c.Revive("n1@a.invalid")
		c.Await("web", "n1@a.invalid")
		expect("stopped on n2@b.invalid", "takeover on n1@a.invalid")
	}
	if err := c.Node("n2@b.invalid").Takeover(t.Context(), "web", ""); err != nil {
		t.Fatal(err)
	}
	expect("stopped on n1@a.invalid", "takeover on n2@b.invalid")
}

// These nodes have the real time for which a failure counts, unlike the programs that the tests build.
func TestAppStaysAwayFromANodeThatKeepsFailing(t *testing.T) {
	t.Parallel()
	c, _ := start(t, "lease: 6s\ndistributed: [{app: web, timeout: 0s, nodes: [n1@h, n2@h]}]")
	for range 2 {
		c.Await("web", "n1@h")
		c.CutOff("n1@h")
		c.Await("web", "n2@h")
		c.Revive("n1@h")
	}
	wait.For(t, "web waits until n1 has been calm", func() bool {
		d, err := c.Node("n2@h").Status(t.Context())
		if err != nil {
			return false
		}
		web := d.FindApp("web")
		return web.Node == "n2@h" && web.Failback != nil && web.Failback.Setting == status.WaitsForCalm
	})
}

func TestCutOffAndRevive(t *testing.T) {
	t.Parallel()
	c, expect := start(t, "lease: 6s\ndistributed: [{app: web, timeout: 0s, nodes: [n1@h, n2@h]}]")
	c.Await("web", "n1@h")
	c.CutOff("n1@h")
	c.Await("web", "n2@h")
	expect("normal on n1@h", "fenced on n1@h", "failover on n2@h")
	c.Revive("n1@h")
	c.Await("web", "n1@h")
	expect("stopped on n2@h", "takeover on n1@h")
}

func TestServersMakeAsManyVoters(t *testing.T) {
	t.Parallel()
	c, _ := start(t, "lease: 10s\nservers: [a@h, b@h, c@h]\ndistributed: [{app: web, timeout: 0s, nodes: [n1@h]}]")
	c.Await("web", "n1@h")
	if status, err := c.Node("n1@h").Status(t.Context()); err != nil || len(status.Quorum.Voters) != 3 {
		t.Errorf("%+v, %v", status.Quorum, err)
	}
}

func TestAppsReachNATSAndOtherNodes(t *testing.T) {
	t.Parallel()
	spawned, ended := make(chan error, 10), make(chan struct{}, 10)
	app := manager.Func(func(ctx context.Context, s manager.Start) error {
		nc, err := nats.Connect(s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign), nats.Secure(s.NATS.TLS()), nats.Timeout(time.Minute))
		if err == nil {
			nc.Close()
			_, err = s.Processes.Spawn(ctx, "node3@test", "work", nil)
		}
		spawned <- err
		<-ctx.Done()
		return nil
	})
	c := managertest.Start(t, manager.Options{
		Apps:      map[string]func() manager.Application{"web": func() manager.Application { return app }},
		Functions: map[string]proc.Func{"work": proc.Server(func(ctx context.Context, _ *proc.Self) error { <-ctx.Done(); ended <- struct{}{}; return nil })},
	})
	if err := <-spawned; err != nil {
		t.Fatal(err)
	}
	c.Await("web", "node1@test")
	c.Kill("node1@test")
	<-ended
}

// refusal records the failure of a test.
type refusal struct {
	testing.TB
	text string
}

func (r *refusal) Fatal(args ...any) { r.text = fmt.Sprint(args...); runtime.Goexit() }

func TestMistakesFailAtOnce(t *testing.T) {
	t.Parallel()
	apps := map[string]func() manager.Application{"web": func() manager.Application {
		return manager.Func(func(ctx context.Context, _ manager.Start) error { <-ctx.Done(); return nil })
	}}
	r := &refusal{TB: t}
	c := managertest.Start(r, manager.Options{Apps: apps})
	for want, mistake := range map[string]func(){
		"no app is distributed":                         func() { managertest.Start(r, manager.Options{}) },
		`no node "node1". The nodes are [node1@test no`: func() { c.Kill("node1") },
		`app "wbe"`:                    func() { c.Await("wbe", "node1@test") },
		"node3@test has ended: killed": func() { c.Kill("node3@test"); c.Await("web", "node3@test") },
	} {
		done := make(chan struct{})
		go func() { defer close(done); mistake() }()
		if <-done; !strings.Contains(r.text, want) {
			t.Errorf("got %q, want %q", r.text, want)
		}
	}
}

// The client has the default settings of nats.go: it shuffles servers, learns more of them, and pings every two minutes.
func TestAppKnowsOnlyItsNodeAndOutlivesItsVoter(t *testing.T) {
	t.Parallel()
	config, err := manager.LoadConfig(writeConfig(t, "lease: 30s\nservers: [a@h, b@h, c@h]\ndistributed: [{app: web, nodes: [n1@h]}]"))
	if err != nil {
		t.Fatal(err)
	}
	starts := make(chan manager.Start, 10)
	app := manager.Func(func(ctx context.Context, s manager.Start) error {
		starts <- s
		<-ctx.Done()
		return nil
	})
	c := managertest.Start(t, manager.Options{Config: config, Apps: map[string]func() manager.Application{"web": func() manager.Application { return app }}})
	s := <-starts
	var nc *nats.Conn
	wait.For(t, "the app connects", func() bool {
		nc, err = nats.Connect(s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign), nats.Secure(s.NATS.TLS()))
		return err == nil
	})
	defer nc.Close()
	lost := nc.ConnectedServerName()
	c.Kill(manager.NodeName(lost))
	wait.For(t, "another voter answers", func() bool { return nc.FlushTimeout(time.Second) == nil && nc.ConnectedServerName() != lost })
	if known := nc.Servers(); len(known) != 1 {
		t.Errorf("the client knows %v", known)
	}
}

func writeConfig(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
