package apps

// Would each app find its data on another machine? A remark says if not, and so fails the check before and after a move.

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/trap"
	"github.com/regent/regent/manager/internal/workload"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

const storageEvery = 2 * standbyEvery

// projectsIn returns the Compose projects that this node may run.
func (r *Reloader) projectsIn(c *config.Config) []config.App {
	return slices.DeleteFunc(slices.Clone(c.Apps), func(a config.App) bool { return a.Compose == "" || !c.TakesUnit(r.Roster.Self, a.Unit) })
}

// withStorageIn returns the apps that may get a remark about their data on this node.
func (r *Reloader) withStorageIn(c *config.Config) []config.App {
	others := slices.DeleteFunc(slices.Clone(c.Apps), func(a config.App) bool {
		return a.Compose != "" || a.Unit == "" && len(a.Data) == 0 && len(a.Mounts) == 0
	})
	return append(r.projectsIn(c), others...)
}

// trapsOf finds nothing unless the app's list has this node and another one. It may hang.
func (r *Reloader) trapsOf(app workload.Definition) (_ trap.Findings, ok bool) {
	specs := app.Config.Specs
	if len(specs) == 0 { // files without any list take the lists of the cluster
		specs = r.Agent.Status().Specs
	}
	spec := policy.FindSpec(specs, app.Name)
	if spec == nil || len(spec.Nodes()) < 2 || !slices.Contains(spec.Nodes(), r.Roster.Self) {
		return trap.Findings{}, true
	}
	return workload.Of(app).Traps(spec.Nodes()[0] == r.Roster.Self)
}

// watchStorage keeps the remarks about the apps' data current, until ctx ends.
func (r *Reloader) watchStorage(ctx context.Context) {
	looks := slowLooks{}
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = storageEvery {
		used := r.Agent.Config()
		for _, app := range r.withStorageIn(used) {
			looks.hangs(app.Name, func() { r.remarkStorage(used, r.Runners.routine(used, app)) })
		}
	}
}

// RemarkStorage brings the remark about an app's data up to date, as before a move. It may hang.
func (r *Reloader) RemarkStorage(name policy.App) {
	used := r.Agent.Config()
	for _, app := range r.withStorageIn(used) {
		if app.Name == name {
			r.remarkStorage(used, r.Runners.routine(used, app))
		}
	}
}

func (r *Reloader) remarkStorage(c *config.Config, app workload.Definition) {
	text, ok := r.storageText(app)
	r.mu.Lock()
	defer r.mu.Unlock()
	if ok && c == r.Agent.Config() {
		r.Runners.Remark(machine.Remarked{App: app.Name, Kind: status.RemarkStorage, Text: text})
	}
}

// storageText fails while Docker or systemd does not answer, so that the old remark stays.
func (r *Reloader) storageText(app workload.Definition) (text string, ok bool) {
	if app.Compose != "" {
		gaps, err := workload.Of(app).StorageGaps()
		if err != nil || gaps.Remark() != "" {
			return gaps.Remark(), err == nil || errors.Is(err, fs.ErrNotExist) // a file may have left with the app's disk
		}
	}
	found, ok := r.trapsOf(app)
	return found.Remark(), ok
}

// renewStorage begins to bring the remarks up to date after a reload. The caller holds r.mu, and calls await() without it.
func (r *Reloader) renewStorage(old, next *config.Config) (await func(context.Context)) {
	apps := r.withStorageIn(next)
	for _, app := range r.withStorageIn(old) {
		if !slices.ContainsFunc(apps, func(a config.App) bool { return a.Name == app.Name }) {
			r.Runners.Remark(machine.Remarked{App: app.Name, Kind: status.RemarkStorage})
		}
	}
	done := async.Go(func() {
		async.Each(apps, func(_ int, app config.App) { r.remarkStorage(next, r.Runners.definition(next, app)) })
	})
	return func(ctx context.Context) { async.ReceiveWithin(ctx, done, readFileMax) }
}

// surveyStorage returns what "regent apply" says about the projects of the files. The plan names a project that can't be read.
func (r *Reloader) surveyStorage(files *config.Config) map[policy.App]string {
	projects, texts := r.projectsIn(files), map[policy.App]string{}
	for i, text := range async.Map(projects, func(app config.App) string {
		found := make(chan string, 1)
		if samehost.AwaitDisk(readFileMax, func() error {
			gaps, _ := workload.Of(r.Runners.definition(files, app)).StorageGaps()
			found <- gaps.Text()
			return nil
		}) != nil {
			return "the node has not found out in time where the project keeps data. Run the command again"
		}
		return <-found
	}) {
		if text != "" {
			texts[projects[i].Name] = text
		}
	}
	return texts
}

// surveyTraps returns a line for each trap of the apps that may move.
func (r *Reloader) surveyTraps(files *config.Config) map[policy.App][]string {
	apps := r.withStorageIn(files)
	all := map[policy.App][]string{}
	for i, lines := range async.Map(apps, func(app config.App) []string {
		var found trap.Findings
		done := async.Go(func() { found, _ = r.trapsOf(r.Runners.definition(files, app)) }) // the plan names a missing unit
		if !async.ReceiveWithin(context.Background(), done, searchMax) {                    // a disk may hang
			return nil
		}
		return found.All()
	}) {
		all[apps[i].Name] = lines
	}
	return all
}
