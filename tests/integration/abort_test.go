//go:build linux

package integration

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
)

// The node ends its process, so it runs in a copy of the test program.
func TestHangingAppInGoLetsTheOtherAppsStopFirst(t *testing.T) {
	rig.Slow(t)
	if when := os.Getenv("HANGING_NODE"); when != "" {
		runNodeWithHangingApp(t, when)
		return
	}
	t.Parallel()
	self, _ := os.Executable()
	for _, when := range []string{"start", "stop"} {
		m := newHost(t)
		m.Configure("one.yaml", `lease: 20s
distributed: [{app: hangs, nodes: [node1@lxw]}, {app: slow, nodes: [node1@lxw]}]
apps: {hangs: {start_timeout: 1s, stop: {timeout: 100ms}}}`, "node1@lxw")
		m.Env = append(m.Env, "HANGING_NODE="+when)
		if r := rig.Run(t, m.Command(self, "-test.run=^"+t.Name()+"$")); r.Code != 1 || !strings.Contains(r.Out, "slow has finished") || !strings.Contains(r.ErrOut, `the node ends its process: app \"hangs\"`) {
			t.Errorf("the %s hangs: %+v", when, r)
		}
	}
}

type hangingStart struct{ manager.Application }

func (hangingStart) Start(context.Context, manager.Start) error { select {} }

func runNodeWithHangingApp(t *testing.T, when string) {
	c, err := manager.LoadConfig("one.yaml")
	if err != nil {
		t.Fatal(err)
	}
	o := manager.Options{
		Name: "node1@lxw", Config: c, DataDir: "data", Settings: unstable.Settings{NewCluster: true}, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Start: []manager.StartRequest{{App: "hangs"}, {App: "slow"}},
	}
	running := make(chan struct{}, 2)
	app := func(end func()) func() manager.Application {
		return func() manager.Application {
			return manager.Func(func(ctx context.Context, _ manager.Start) error {
				running <- struct{}{}
				<-ctx.Done()
				end()
				return nil
			})
		}
	}
	o.Apps = map[string]func() manager.Application{
		"hangs": app(func() { select {} }),
		"slow":  app(func() { time.Sleep(500 * time.Millisecond); fmt.Println("slow has finished") }),
	}
	if when == "start" {
		o.Apps["hangs"] = func() manager.Application { return hangingStart{} }
	}
	if o.Cookie, err = manager.NewCookie(testcookie.Of("hang")); err != nil {
		t.Fatal(err)
	}
	n, err := manager.New(o)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		<-running
		<-running
		_ = n.StopApp(t.Context(), "hangs")
	}()
	t.Log(n.Run(t.Context()))
}
