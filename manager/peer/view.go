package peer

// What may a program ask its node? The viewer keeps the answers up to date, so a question only reads memory.

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/applying/program"
)

// View has the answers. Don't change it.
type View struct {
	program.State
	URL string // of the server that the node uses; empty: it has never had one
}

// viewer runs a node, and shows the changes of its View.
type viewer struct {
	settings Settings
	node     *manager.Node
	show     func(View)

	isComplete atomic.Bool // see confirm

	mu    sync.Mutex
	shown View
}

// app makes a function an app. The program knows the node's URL before the function begins.
func (v *viewer) app(f Function) func() manager.Application {
	return func() manager.Application {
		v.refresh()
		return manager.Func(f)
	}
}

func (v *viewer) run(ctx context.Context) manager.Exit {
	for _, task := range []func(context.Context){v.followChanges, v.followBeat, v.confirm} {
		stop := async.Start(context.Background(), func(ctx context.Context) {
			if async.Receive(ctx, v.node.Connected()) {
				task(ctx)
			}
		})
		defer stop()
	}
	return v.node.Run(ctx)
}

func (v *viewer) followChanges(ctx context.Context) {
	for range v.node.Unstable().Views(ctx) {
		v.refresh()
	}
}

// followBeat is for the changes that no event announces, such as a move to another server, or the result of a job.
func (v *viewer) followBeat(ctx context.Context) {
	for bus.SleepToBeat(ctx, time.Second) {
		v.refresh()
	}
}

// confirm asks the voters whether this peer has all records, as "regent undrain" does. That costs several requests,
// so the answer holds until the peer has trouble again.
func (v *viewer) confirm(ctx context.Context) {
	n := v.node.Unstable()
	for bus.SleepToBeat(ctx, 250*time.Millisecond) {
		was := v.isComplete.Load()
		is := n.Footing().IsFirm() && (was || n.HasAllRecords(ctx))
		if is != was {
			v.isComplete.Store(is)
			v.refresh()
		}
	}
}

func (v *viewer) refresh() {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := v.node.Unstable()
	footing := n.Footing()
	now := View{URL: n.URL()}
	now.Quorum = footing.Quorum
	now.Ready = footing.IsFirm() && v.isComplete.Load()
	now.Functions = v.settings.Peers.Describe(v.settings.Functions, n.View().Apps, n.Job)
	if now.URL == "" {
		now.URL = v.shown.URL
	}
	if now.URL != v.shown.URL || !now.Equal(v.shown.State) {
		v.shown = now
		v.show(now)
	}
}
