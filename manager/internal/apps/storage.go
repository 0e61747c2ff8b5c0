package apps

// Does each Compose project say where its data lives?

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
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

// watchStorage keeps the remarks about the projects' data current, until ctx ends.
func (r *Reloader) watchStorage(ctx context.Context) {
	looks := slowLooks{}
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = storageEvery {
		used := r.Agent.Config()
		for _, app := range r.projectsIn(used) {
			looks.hangs(app.Name, func() { r.remarkStorage(used, r.Runners.routine(used, app)) })
		}
	}
}

// remarkStorage keeps the old remark while Docker does not answer. But a file may have left with the app's disk.
func (r *Reloader) remarkStorage(c *config.Config, app workload.Definition) {
	gaps, err := workload.Of(app).StorageGaps()
	r.mu.Lock()
	defer r.mu.Unlock()
	if c == r.Agent.Config() && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		r.Runners.Remark(machine.Remarked{App: app.Name, Kind: status.RemarkStorage, Text: gaps.Remark()})
	}
}

// renewStorage begins to bring the remarks up to date after a reload. The caller holds r.mu, and calls await() without it.
func (r *Reloader) renewStorage(old, next *config.Config) (await func(context.Context)) {
	projects := r.projectsIn(next)
	for _, app := range r.projectsIn(old) {
		if !slices.ContainsFunc(projects, func(a config.App) bool { return a.Name == app.Name }) {
			r.Runners.Remark(machine.Remarked{App: app.Name, Kind: status.RemarkStorage})
		}
	}
	done := async.Go(func() {
		async.Each(projects, func(_ int, app config.App) { r.remarkStorage(next, r.Runners.definition(next, app)) })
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
