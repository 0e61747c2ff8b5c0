package peer

// This file makes and runs the node, wherever that is.

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/applying/program"
	"github.com/regent/regent/policy/node"
)

// options lack the code of the apps.
func (s Settings) options(place program.Place) (manager.Options, program.Timing, error) {
	timing, err := program.NewTiming(s.Lease, s.Grace, place)
	if err != nil {
		return manager.Options{}, timing, err
	}
	config, err := unstable.ParseConfig(program.Config(s.Peers, timing, s.Functions))
	if err != nil {
		return manager.Options{}, timing, err
	}
	cookie, err := manager.NewCookie(s.Cookie)
	o := manager.Options{
		Name: string(s.Peers.Self.Node), Config: config, Cookie: cookie, DataDir: s.Dir,
		Apps: map[string]func() manager.Application{}, Grace: timing.Grace, FollowDeployments: true,
		Settings: unstable.Settings{Warden: unstable.WardenOff, Peers: s.Peers.Nodes()},
	}
	for _, f := range s.Functions {
		o.Start = append(o.Start, manager.StartRequest{App: manager.App(f.Name)})
	}
	return o, timing, err
}

// View is what a program may ask its node. Don't change it.
type View struct {
	Owners map[string]node.Name // of the functions that run
	URL    string               // of the server that the node uses; empty: it has never had one
}

// viewer shows the changes of a node's View.
type viewer struct {
	node *manager.Node
	show func(View)

	mu    sync.Mutex
	shown View
}

func (v *viewer) refresh() {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := View{Owners: map[string]node.Name{}, URL: v.node.Unstable().URL()}
	if now.URL == "" {
		now.URL = v.shown.URL
	}
	apps := v.node.Unstable().View().Apps
	for i := range apps {
		if a := &apps[i]; a.State == manager.AppRunning || a.State == manager.AppStarting {
			now.Owners[string(a.Name)] = a.Node
		}
	}
	if now.URL != v.shown.URL || !maps.Equal(now.Owners, v.shown.Owners) {
		v.shown = now
		v.show(now)
	}
}

func runAndShow(ctx context.Context, v *viewer) manager.Exit {
	stop := async.Start(context.Background(), func(ctx context.Context) {
		if !async.Receive(ctx, v.node.Connected()) {
			return
		}
		for range v.node.Unstable().Views(ctx) {
			v.refresh()
		}
	})
	defer stop()
	stopForURL := async.Start(context.Background(), func(ctx context.Context) { // a move to another server changes no view
		for bus.SleepToBeat(ctx, time.Second) {
			v.refresh()
		}
	})
	defer stopForURL()
	return v.node.Run(ctx)
}

func errorOf(exit manager.Exit) error {
	return errors.New(strings.TrimSuffix(exit.Reason+": "+program.Hint(exit.Hint), ": "))
}
