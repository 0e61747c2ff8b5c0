package apps

// While an app runs here, the node looks for state that would stay behind in a move, and tells the state machine.

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

const (
	openFilesEvery = 5 * time.Second // the whole look is repeated every storageEvery
	lastLookMax    = 3 * time.Second // a move waits this long for a disk or a systemd that hangs
)

// firstLooks are the pauses after a start. Most apps make their files then, but not at once.
var firstLooks = []time.Duration{time.Second, 2 * time.Second, 4 * time.Second}

// watched is an instance that this node has started.
type watched struct {
	started  config.App // its settings at the start
	instance *run.Instance

	mu     sync.Mutex // held during a whole look, so that the results arrive in their order
	traces workload.Traces
}

// WatchState is workload.Host.WatchState.
func (r *Reloader) WatchState(app workload.Definition, i *run.Instance) (end func()) {
	if !workload.Of(app).MayHaveState() {
		if r.Runners.Copies.Steering(app.Name).Stranded.Node != "" {
			r.Agent.Post(machine.StateFound{App: app.Name})
		}
		return nil
	}
	w := &watched{started: app.App, instance: i, traces: r.earlierTraces(app.Name)}
	if w.traces.Since.IsZero() {
		w.traces.Since = time.Now().Add(-time.Second / 10) // the kernel dates files by a coarse clock
	}
	ctx, cancel := context.WithCancel(i.Ending())
	go r.follow(ctx, w)
	return sync.OnceFunc(func() {
		cancel()
		if async.Closed(i.Started()) && i.Killed() == nil && app.Compose == "" { // it may have written its state only now
			async.ReceiveWithin(context.Background(), async.Go(func() { r.remarkStorageOf(w) }), lastLookMax)
		}
	})
}

// earlierTraces returns what the app's record remembers. A file need not be open at each look, or in each instance.
func (r *Reloader) earlierTraces(app policy.App) workload.Traces {
	t := workload.Traces{Thorough: true}
	if known := r.Runners.Copies.Steering(app).Stranded; known.Node == r.Roster.Self && !known.Accepted {
		t.Found, t.Since = known.Dirs, known.Since.UTC()
	}
	return t
}

// follow looks often at first, and then only at the open files.
func (r *Reloader) follow(ctx context.Context, w *watched) {
	if !async.Receive(ctx, w.instance.Started()) {
		return
	}
	r.watched.Store(w.started.Name, w)
	defer r.watched.CompareAndDelete(w.started.Name, w)
	if len(w.known()) > 0 { // the start may follow a cure, and a move may wait for that news
		r.remarkStorageOf(w)
	}
	for _, pause := range firstLooks {
		if !async.Sleep(ctx, pause) {
			return
		}
		r.remarkStorageOf(w)
	}
	for w.started.Compose == "" && async.Sleep(ctx, async.UntilBeat(openFilesEvery)) {
		used := r.Agent.Config()
		app, ok := used.App(w.started.Name)
		if !ok {
			continue
		}
		now := workload.Of(r.Runners.routine(used, *app))
		if now.HasOpenState(now.ProcessesOf(w.instance), w.known()) {
			r.remarkStorageOf(w)
		}
	}
}

func (w *watched) known() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.traces.Found
}

func (r *Reloader) remarkStorageOf(w *watched) {
	used := r.Agent.Config()
	if app, ok := used.App(w.started.Name); ok {
		r.remarkInstance(used, r.Runners.routine(used, *app), w)
	}
}

// remarkInstance brings the remark and the state machine up to date. It may hang.
func (r *Reloader) remarkInstance(c *config.Config, app workload.Definition, w *watched) {
	if found, ok := r.lookAtInstance(app, w); ok {
		r.remark(c, app.Name, found)
	}
}

func (r *Reloader) lookAtInstance(app workload.Definition, w *watched) (_ storageVerdict, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.update(app)
	found, ok := r.judgeStorage(app, w.traces)
	switch {
	case !ok:
		return storageVerdict{}, false
	case len(found.stranded) > 0:
	case !slices.Equal(app.Data, w.started.Data): // new directories in "data" protect nothing until a start has stamped them
		return found, true
	case w.instance.Ending().Err() != nil || async.Closed(w.instance.Gone()): // it has closed its files, and may have lost its disk
		return storageVerdict{}, false
	}
	w.traces.Found = found.stranded
	r.Agent.Post(machine.StateFound{App: app.Name, Dirs: found.stranded, Since: policy.TimeOf(w.traces.Since)})
	return found, true
}

// update notes the present processes. The caller holds w.mu.
func (w *watched) update(app workload.Definition) {
	var pids []int
	if app.Compose == "" && !async.Closed(w.instance.Gone()) {
		pids = workload.Of(app).ProcessesOf(w.instance)
	}
	w.traces = w.traces.WithProcesses(pids)
}

// watchedOf returns nil unless the app runs here.
func (r *Reloader) watchedOf(app policy.App) *watched {
	found, _ := r.watched.Load(app)
	w, _ := found.(*watched)
	return w
}

// tracesOf returns all that this node knows of an app, whether it runs here or not.
func (r *Reloader) tracesOf(app workload.Definition) workload.Traces {
	w := r.watchedOf(app.Name)
	if w == nil || w.started.Unit != app.Unit || !slices.Equal(w.started.Command, app.Command) {
		return r.earlierTraces(app.Name)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.update(app)
	return w.traces
}
