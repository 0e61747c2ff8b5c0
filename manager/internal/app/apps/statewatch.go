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
	"github.com/regent/regent/policy/appdata/trap"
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

	mu       sync.Mutex // held during a whole look, so that the results arrive in their order
	traces   workload.Traces
	hasProof bool      // as the state machine has heard last
	wholeDue time.Time // of the next look that reads all of the app's trees
}

// restPerName is the time between two whole looks, for each name that they read. So a small tree is read whole
// each time, and a large one costs no more.
const restPerName = 4 * time.Millisecond

// WatchState is workload.Host.WatchState.
func (r *Reloader) WatchState(app workload.Definition, i *run.Instance) (end func()) {
	if !workload.Of(app).MayHaveState() {
		if known := r.Runners.Copies.Steering(app.Name); known.Stranded.Node != "" || len(known.Unfiled) > 0 {
			r.Agent.Post(machine.StateFound{App: app.Name, Filed: []string{"/"}})
		}
		return nil
	}
	w := &watched{started: app.App, instance: i, traces: r.earlierTraces(app.Name)}
	if len(w.traces.Found) == 0 { // the app may come back to files that it has left here
		w.traces.Found = r.Runners.Copies.Steering(app.Name).Unfiled.On(r.Roster.Self)
	}
	w.hasProof = !w.traces.Since.IsZero()
	if w.traces.Since.IsZero() {
		w.traces.Since = time.Now().Add(-time.Second / 10) // the kernel dates files by a coarse clock
	}
	ctx, cancel := context.WithCancel(i.Ending())
	go r.follow(ctx, w)
	return sync.OnceFunc(func() {
		cancel()
		if async.Closed(i.Started()) && i.Killed() == nil && app.Compose == "" { // it may have written its state only now
			async.ReceiveWithin(context.Background(), async.Go(func() { r.remarkStorageOf(w, workload.WholeTrees) }), lastLookMax)
		}
	})
}

// earlierTraces returns what the app's record remembers. A file need not be open at each look, or in each instance.
func (r *Reloader) earlierTraces(app policy.App) workload.Traces {
	t := workload.Traces{Thorough: true}
	known, self := r.Runners.Copies.Steering(app), r.Roster.Self
	if known.Stranded.Accepted {
		return t
	}
	if known.RanLast == self || known.Stranded.Node == self {
		t.Found = known.Unfiled.On(self)
	}
	if known.Stranded.Node != self {
		return t
	}
	t.Since = known.Stranded.Since.UTC()
	if len(t.Found) == 0 {
		t.Found = known.Stranded.AsQuestions()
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
	if known := r.Runners.Copies.Steering(w.started.Name); len(w.known().Found) > 0 || known.Stranded.Node != "" {
		r.remarkStorageOf(w, workload.Glance) // the start may follow a cure, and a move may wait for that news
	}
	for _, pause := range firstLooks {
		if !async.Sleep(ctx, pause) {
			return
		}
		r.remarkStorageOf(w, workload.Glance)
	}
	for w.started.Compose == "" && async.Sleep(ctx, async.UntilBeat(openFilesEvery)) {
		used := r.Agent.Config()
		app, ok := used.App(w.started.Name)
		if !ok {
			continue
		}
		now := workload.Of(r.Runners.routine(used, *app))
		if now.HasOpenState(now.ProcessesOf(w.instance), w.known()) {
			r.remarkStorageOf(w, workload.Glance)
		}
	}
}

func (w *watched) known() workload.Traces {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.traces
}

func (r *Reloader) remarkStorageOf(w *watched, depth workload.Depth) {
	used := r.Agent.Config()
	if app, ok := used.App(w.started.Name); ok {
		def := r.Runners.routine(used, *app)
		def.Depth = depth
		r.remarkInstance(used, def, w)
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
	if time.Now().After(w.wholeDue) {
		app.Depth = max(app.Depth, workload.WholeTrees)
	}
	traces := w.traces
	traces.NamesRead = new(0)
	found, ok := r.judgeStorage(app, traces)
	if app.Depth > workload.Glance {
		w.wholeDue = time.Now().Add(time.Duration(*traces.NamesRead) * restPerName)
	}
	switch {
	case !ok:
		return storageVerdict{}, false
	case len(found.stranded) > 0:
	case !slices.Equal(app.Data, w.started.Data): // new directories in "data" protect nothing until a start has stamped them
		return found, true
	case len(found.places) > 0 && !w.hasProof: // a question takes nothing back
	case w.instance.Ending().Err() != nil || async.Closed(w.instance.Gone()): // it has closed its files, and may have lost its disk
		return storageVerdict{}, false
	}
	w.hasProof = len(found.stranded) > 0
	w.traces.Found = trap.Recorded(r.Roster.Self, found.places)
	r.Agent.Post(machine.StateFound{
		App: app.Name, Dirs: found.stranded, Since: policy.TimeOf(w.traces.Since),
		Places: w.traces.Found, Filed: app.FiledDirs(),
	})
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
