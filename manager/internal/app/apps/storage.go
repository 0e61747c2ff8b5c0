package apps

// Would each app find its data on another machine? If not, "regent apply" refuses the app, and a remark fails the check.

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
)

const storageEvery = 2 * standbyEvery

// projectsIn returns the Compose projects that this node may run.
func (r *Reloader) projectsIn(c *config.Config) []config.App {
	return slices.DeleteFunc(slices.Clone(c.Apps), func(a config.App) bool { return a.Compose == "" || !c.TakesUnit(r.Roster.Self, a.Unit) })
}

// withStorageIn returns the apps that may get a remark about their data on this node.
func (r *Reloader) withStorageIn(c *config.Config) []config.App {
	others := slices.DeleteFunc(slices.Clone(c.Apps), func(a config.App) bool {
		return a.Compose != "" || a.Unit == "" && len(a.Command) == 0 && len(a.Data) == 0 && len(a.Mounts) == 0
	})
	return append(r.projectsIn(c), others...)
}

// listOf returns the nodes of an app. Files without any list take the lists of the cluster.
func (r *Reloader) listOf(c *config.Config, app policy.App) []node.Name {
	specs := c.Specs
	if len(specs) == 0 {
		specs = r.Agent.Status().Specs
	}
	if spec := policy.FindSpec(specs, app); spec != nil {
		return spec.Nodes()
	}
	return nil
}

// trapsOf judges an app that this node may run, or has run. If its list has no other node, the result has only the stranded
// directories, which matter when that list changes. It may hang.
func (r *Reloader) trapsOf(app workload.Definition, traces workload.Traces) (_ trap.Findings, ok bool) {
	list, self := r.listOf(app.Config, app.Name), r.Roster.Self
	mayLeave := slices.ContainsFunc(list, func(n node.Name) bool { return n != self })
	hasRun := !traces.Since.IsZero()
	if !hasRun && (!mayLeave || !slices.Contains(list, self)) {
		return trap.Findings{}, true
	}
	app.UserDirs = &r.userDirs
	if !mayLeave {
		app.UserDirs = nil // nobody would be asked
	}
	found, ok := workload.Of(app).Traps(hasRun || list[0] == self, traces)
	if !mayLeave {
		return trap.Findings{Stranded: found.Stranded}, ok
	}
	if len(found.Question.Places) > 0 && !app.IsNew {
		found.Question.Rivals = r.rivalsOf(app.Name, list, found.Question.Places)
	}
	return found, ok
}

// gapsOf is trapsOf for the volumes of a project. Both the present list and that of the app's file count.
func (r *Reloader) gapsOf(app workload.Definition) (workload.Gaps, error) {
	next := r.listOf(app.Config, app.Name)
	all := slices.Concat(next, r.listOf(r.Agent.Config(), app.Name))
	moves := len(next) > 0 && slices.ContainsFunc(all, func(n node.Name) bool { return n != all[0] })
	return workload.Of(app).StorageGaps(moves)
}

// watchStorage keeps the remarks about the apps' data current, until ctx ends.
func (r *Reloader) watchStorage(ctx context.Context) {
	looks := slowLooks{}
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = storageEvery {
		used := r.Agent.Config()
		for _, app := range r.withStorageIn(used) {
			looks.hangs(app.Name, func() {
				r.remarkStorage(used, r.Runners.routine(used, app))
				r.lookForEscape(used, app)
			})
		}
	}
}

// RemarkStorage brings the remark about an app's data up to date, as before a move. It may hang.
func (r *Reloader) RemarkStorage(name policy.App) {
	used := r.Agent.Config()
	for _, app := range r.withStorageIn(used) {
		if app.Name == name {
			def := r.Runners.routine(used, app)
			def.Depth = workload.BeforeMove
			r.remarkStorage(used, def)
		}
	}
}

func (r *Reloader) remarkStorage(c *config.Config, app workload.Definition) {
	if w := r.watchedOf(app.Name); w != nil {
		r.remarkInstance(c, app, w)
		return
	}
	traces := r.earlierTraces(app.Name)
	traces.Thorough = len(traces.Found) > 0 // on a standby, only "regent apply" needs the search
	if found, ok := r.judgeStorage(app, traces); ok {
		found.leftBehind = r.leftBehind(app)
		r.remark(c, app.Name, found)
	}
}

// remark drops the result of a look that a reload has overtaken.
func (r *Reloader) remark(c *config.Config, app policy.App, found storageVerdict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c == r.Agent.Config() {
		r.showVerdict(app, found)
	}
}

func (r *Reloader) showVerdict(app policy.App, found storageVerdict) {
	r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.Storage, Text: found.remark.Text, Advice: found.remark.Advice})
	r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.LeftBehind, Text: found.leftBehind.Text, Advice: found.leftBehind.Advice})
	r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.Trap, Text: found.alarm})
}

// storageVerdict is the result of a look at one app.
type storageVerdict struct {
	remark     trouble.Trouble
	leftBehind trouble.Trouble
	stranded   []string // what would stay behind, and is proven state
	places     []trap.Place
	alarm      string // see trap.Findings
}

// judgeStorage fails while Docker or systemd does not answer, so that the old remark stays.
func (r *Reloader) judgeStorage(app workload.Definition, traces workload.Traces) (_ storageVerdict, ok bool) {
	var gaps storageVerdict
	if app.Compose != "" {
		found, err := r.gapsOf(app)
		if err != nil {
			return storageVerdict{}, errors.Is(err, fs.ErrNotExist) && r.watchedOf(app.Name) == nil // a file may have left with the app's disk
		}
		gaps = storageVerdict{remark: found.Remark(), stranded: found.Stranded()}
	}
	found, ok := r.trapsOf(app, traces)
	return storageVerdict{
		remark:   cmp.Or(gaps.remark, found.Remark()),
		stranded: slices.Concat(gaps.stranded, found.Stranded),
		places:   found.Question.Places,
		alarm:    found.Alarm(),
	}, ok
}

// renewStorage begins to bring the remarks up to date after a reload. The caller holds r.mu, and calls await() without it.
func (r *Reloader) renewStorage(old, next *config.Config) (await func(context.Context)) {
	apps := r.withStorageIn(next)
	for _, app := range r.withStorageIn(old) {
		if !slices.ContainsFunc(apps, func(a config.App) bool { return a.Name == app.Name }) {
			r.showVerdict(app.Name, storageVerdict{})
		}
	}
	r.forgetEscapes(next)
	done := async.Go(func() {
		async.Each(changedAmong(apps, old, next), func(_ int, app config.App) { r.remarkStorage(next, r.Runners.definition(next, app)) })
		async.Each(next.Apps, func(_ int, app config.App) { r.lookForEscape(next, app) })
	})
	return func(ctx context.Context) { async.ReceiveWithin(ctx, done, readFileMax) }
}

// changedAmong leaves out the plain commands that a reload has not touched. watchStorage looks at these again anyway.
// The files of a unit or a project may have been edited together with the configuration.
func changedAmong(apps []config.App, old, next *config.Config) []config.App {
	return slices.DeleteFunc(slices.Clone(apps), func(a config.App) bool {
		return a.Unit == "" && len(next.Specs) > 0 && config.SameApp(old, next, a.Name)
	})
}

// surveyStorage returns what "regent apply" refuses and notes about the data of the apps.
func (r *Reloader) surveyStorage(files *config.Config) map[policy.App]trap.Findings {
	apps := r.withStorageIn(files)
	all, mounts := map[policy.App]trap.Findings{}, workload.MountTableOnce()
	for i, found := range async.Map(apps, func(app config.App) trap.Findings {
		def := r.Runners.definition(files, app)
		def.MountTable = mounts
		def.Depth = workload.ForApply
		def.IsNew = r.Agent.Status().Trusted && r.statusOf(app.Name).Epoch == 0 // a node that has just booted lacks the records
		found, inTime := async.Within(context.Background(), readFileMax, func() trap.Findings { return r.findingsOf(def) })
		if !inTime { // a disk may hang
			return trap.Findings{Notes: []string{"the node has not found out in time where the app keeps data. Run the command again"}}
		}
		return found
	}) {
		all[apps[i].Name] = found
	}
	return all
}

// findingsOf ignores errors, because the plan names a missing unit, and a project that can't be read.
func (r *Reloader) findingsOf(app workload.Definition) trap.Findings {
	traces := r.tracesOf(app)
	if r.watchedOf(app.Name) == nil && !app.IsNew && len(traces.Found) == 0 {
		traces.Thorough = !r.isUnchanged(app) // without a change, only the owner asks
	}
	found, _ := r.trapsOf(app, traces)
	found = found.ForApply(app.IsNew || !r.isUnchanged(app))
	if app.Compose == "" {
		return found
	}
	gaps, _ := r.gapsOf(app)
	if len(gaps.Stranded()) > 0 {
		found.Empty = append(found.Empty, gaps.Text())
	} else if gaps.Text() != "" {
		found.Notes = append(found.Notes, gaps.Text())
	}
	return found
}

func (r *Reloader) isUnchanged(app workload.Definition) bool {
	return config.SameApp(r.Agent.Config(), app.Config, app.Name)
}

// surveyFirstData returns config.Survey.First.
func (r *Reloader) surveyFirstData(files *config.Config) map[policy.App]appdata.Content {
	data := r.Runners.DataOf(files)
	apps := slices.Collect(maps.Keys(data))
	all := map[policy.App]appdata.Content{}
	for i, content := range async.Map(apps, func(app policy.App) appdata.Content {
		ctx, cancel := context.WithTimeout(context.Background(), searchMax) // a count that this cuts short still has a result
		defer cancel()
		count := func() appdata.Content { return r.Runners.Stamps.FirstContent(ctx, app, data[app]) }
		content, _ := async.Within(context.Background(), readFileMax, count) // if the disk hangs, the app can't start here
		return content
	}) {
		if content.Known {
			all[apps[i]] = content
		}
	}
	return all
}
