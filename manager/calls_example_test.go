package manager_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/tests/kit/port"
)

func ExampleFunc() {
	said := make(chan string, 1)
	n, _, stop := twoNodes(manager.Func(func(ctx context.Context, s manager.Start) error {
		said <- fmt.Sprintf("%s runs on %s", s.App, s.Node)
		<-ctx.Done()
		return nil
	}))
	defer stop()
	check(n.StartApp(context.Background(), "web", ""))
	fmt.Println(<-said)
	// Output: web runs on n1@here
}

// The worker ends with the app. It needs no code for that.
func ExampleStart() {
	ctx, working := context.Background(), make(chan struct{})
	n, _, stop := twoNodes(manager.Func(func(ctx context.Context, s manager.Start) error {
		_, err := s.Processes.Go(func(ctx context.Context, _ *proc.Self) error {
			close(working)
			<-ctx.Done()
			fmt.Println("the worker ends")
			return nil
		})
		if err == nil {
			<-ctx.Done()
		}
		return err
	}))
	defer stop()
	check(n.StartApp(ctx, "web", ""))
	<-working
	check(n.StopApp(ctx, "web"))
	fmt.Println("the app is gone")
	// Output:
	// the worker ends
	// the app is gone
}

func ExampleNodeOf() {
	said := make(chan string, 1)
	n, _, stop := twoNodes(manager.Func(func(ctx context.Context, s manager.Start) error {
		color, _ := manager.NodeOf(s).GetEnv(s.App, "color")
		said <- string(color)
		<-ctx.Done()
		return nil
	}))
	defer stop()
	check(n.StartApp(context.Background(), "web", ""))
	fmt.Println(<-said)
	// Output: "blue"
}

func ExampleNode_StartApp() {
	ctx := context.Background()
	n, _, stop := twoNodes(greeter{})
	defer stop()
	check(n.StartApp(ctx, "web", manager.Temporary))
	fmt.Println(n.WhichApplications())
	check(n.StopApp(ctx, "web"))
	// Output:
	// web starts on n1@here: normal, epoch 1
	// [web]
	// app is being stopped
}

func ExampleNode_Takeover() {
	ctx := context.Background()
	n1, n2, stop := twoNodes(greeter{})
	defer stop()
	check(n1.StartApp(ctx, "web", ""))
	check(n2.StartApp(ctx, "web", "")) // n2 is now a standby
	check(n2.Takeover(ctx, "web", ""))
	check(n2.StopApp(ctx, "web"))
	// Output:
	// web starts on n1@here: normal, epoch 1
	// app is being stopped
	// web starts on n2@here: takeover, epoch 2
	// app is being stopped
}

func ExampleNode_Permit() {
	ctx := context.Background()
	n1, n2, stop := twoNodes(idle())
	defer stop()
	check(n1.StartApp(ctx, "web", ""))
	check(n2.StartApp(ctx, "web", ""))
	check(n1.Permit(ctx, "web", false))
	fmt.Println("n1 runs", n1.WhichApplications())
	// Output: n1 runs []
}

func ExampleNode_Status() {
	ctx := context.Background()
	n, _, stop := twoNodes(idle())
	defer stop()
	check(n.StartApp(ctx, "web", ""))
	status, err := n.Status(ctx)
	check(err)
	for _, app := range status.Apps {
		fmt.Println(app.Name, app.State, app.Node)
	}
	// Output: web running n1@here
}

func ExampleNode_Processes() {
	n1, n2, stop := twoNodes(idle())
	defer stop()
	fmt.Println(proc.Apply[string](context.Background(), n1.Processes(), n2.Name(), proc.FunctionEcho, "hello"))
	// Output: hello <nil>
}

func idle() manager.Application {
	return manager.Func(func(ctx context.Context, _ manager.Start) error { <-ctx.Done(); return nil })
}

// twoNodes runs two nodes that know the app "web". A test would use package managertest instead.
func twoNodes(app manager.Application) (n1, n2 *manager.Node, stop func()) {
	dir, err := os.MkdirTemp("", "regent-example-")
	check(err)
	ports, err := port.Take(2)
	check(err)
	check(os.WriteFile(filepath.Join(dir, "cluster.yaml"), fmt.Appendf(nil, `
lease: 20s
hosts: {here: 127.0.0.1}
servers: [n1@here]
addresses: {n1@here: {client: "127.0.0.1:%d", cluster: "127.0.0.1:%d"}}
distributed: [{app: web, timeout: 5s, nodes: [n1@here, n2@here]}]
application_env: {web: {color: blue}}
`, ports[0], ports[1]), 0o600))
	config, err := manager.LoadConfig(filepath.Join(dir, "cluster.yaml"))
	check(err)
	cookie, err := manager.LoadCookie(filepath.Join(dir, "cookie"))
	check(err)
	start := func(name string) (*manager.Node, func()) {
		n, err := manager.New(manager.Options{
			Name: name, Config: config, Cookie: cookie, DataDir: filepath.Join(dir, name), Shared: true, Settings: unstable.Settings{NewCluster: true},
			Apps: map[string]func() manager.Application{"web": func() manager.Application { return app }}, Logger: slog.New(slog.DiscardHandler),
		})
		check(err)
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() {
			if exit := n.Run(ctx); exit.Code != manager.ExitOK {
				log.Fatal(exit.Reason)
			}
		})
		<-n.Connected()
		return n, func() { cancel(); running.Wait() }
	}
	n1, stop1 := start("n1@here")
	n2, stop2 := start("n2@here")
	return n1, n2, func() { stop2(); stop1(); _ = os.RemoveAll(dir) }
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
