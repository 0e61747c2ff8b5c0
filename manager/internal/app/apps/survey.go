package apps

// What do the files mean for the units of this machine, and what does "regent apply" learn about them?

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/internal/resource/unitnote"
	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func (r *Reloader) survey(files *config.Config, plan config.Reload) *config.Survey {
	s := plan.Survey(r.Agent.Config(), files, func(app policy.App) bool { return r.Runners.defs.InGo[string(app)] != nil })
	st := r.Agent.Status()
	s.ClusterSpecs = st.Specs
	s.Hashes = r.ownSettings(files).Hashed(r.Roster.Keys.Get().Hasher())
	s.Specs = files.SpecsBeside(st.Specs, st.FirstVoters)
	s.Storage = map[policy.App]string{}
	var findings map[policy.App]trap.Findings
	var badPatterns map[policy.App][]string
	var linkWarnings map[policy.App]string
	var searches sync.WaitGroup
	searches.Go(func() { findings = r.surveyStorage(files) })
	searches.Go(func() { s.First = r.surveyFirstData(files) })
	searches.Go(func() { s.Copies = r.surveyCopies(r.Agent.Config(), files) })
	searches.Go(func() { badPatterns = r.refusedPatterns(files) })
	searches.Go(func() { linkWarnings = r.surveyLinks(files) })
	s.Running = r.runningUnits(files, plan.Config)
	s.Unreleased = slices.DeleteFunc(r.unreleased(files), func(unit string) bool { // an earlier plan has named the others
		return !slices.ContainsFunc(r.Agent.Config().Apps, func(a config.App) bool { return a.Unit == unit })
	})
	searches.Wait()
	for app, texts := range badPatterns {
		s.Refuse(app, texts...)
	}
	for app, text := range linkWarnings {
		addWarnings(&s, app, text)
	}
	for app, found := range findings {
		s.Refuse(app, found.Empty...)
		if found.Question.Keys.OwesAnswer {
			s.Ask(app, found.Question.Unanswered())
		}
		addWarnings(&s, app, slices.Concat(found.Alarms, found.Notes)...)
	}
	r.surveyRefusals(&s, files)
	return &s
}

// ownApps returns the wanted apps that may run on this node.
func (r *Reloader) ownApps(c *config.Config, wanted func(config.App) bool) []config.App {
	return slices.DeleteFunc(slices.Clone(c.Apps), func(a config.App) bool { return !wanted(a) || !c.MayRunOn(a.Name, r.Roster.Self) })
}

// addWarnings prefers the warnings about copies, because "regent apply" reads those again after the app's first start.
func addWarnings(s *config.Survey, app policy.App, texts ...string) {
	for _, text := range texts {
		switch {
		case s.Copies[app] != nil:
			s.Copies[app] = append(s.Copies[app], text)
		case s.Storage[app] == "":
			s.Storage[app] = text
		default:
			s.Storage[app] += "\n" + text
		}
	}
}

// runningUnits returns the units of the files that run without regent. next is the configuration after the reload.
func (r *Reloader) runningUnits(files, next *config.Config) (running []config.RunningUnit) {
	used, self := r.Agent.Config(), r.Roster.Self
	apps := slices.DeleteFunc(slices.Clone(files.Apps), func(a config.App) bool { return a.Unit == "" || used.TakesUnit(self, a.Unit) })
	for i, runs := range async.Map(apps, func(a config.App) bool { return osproc.Command{App: a}.MayRun() }) {
		a := apps[i]
		old, known := used.App(a.Name)
		if asApp := known && old.Unit == a.Unit && slices.Contains(r.Agent.Status().Instances, a.Name); runs && !asApp {
			running = append(running, config.RunningUnit{App: a.Name, Unit: a.Unit, Stops: next.TakesUnit(self, a.Unit)})
		}
	}
	return running
}

// unreleased returns the blocked units that neither c nor another node has. A node that has only left the
// list of an app must keep blocking its unit.
func (r *Reloader) unreleased(c *config.Config) []string {
	return slices.DeleteFunc(local.KeptUnits(), func(unit string) bool {
		return slices.ContainsFunc(c.Apps, func(a config.App) bool { return a.Unit == unit }) ||
			!r.Agent.Config().TakesUnit(r.Roster.Self, unit) && systemd.MayBeInUse(unit)
	})
}

// watchUnits names the units that regent keeps stopped although nobody may want that, until ctx ends.
func (r *Reloader) watchUnits(ctx context.Context) {
	var seen *config.Config
	var left []string
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = time.Second {
		r.mu.Lock()
		r.stopped = slices.DeleteFunc(r.stopped, r.remarkUnstarted)
		r.mu.Unlock()
		used := r.Agent.Config()
		if used == seen && len(left) == 0 {
			continue
		}
		now := slices.DeleteFunc(r.unreleased(used), unitnote.IsReleased) // a release may leave a unit blocked
		if !slices.Equal(now, left) {
			remark := trouble.Trouble{Kind: trouble.Unreleased}
			if len(now) > 0 {
				remark.Text = config.UnreleasedText(now...)
			}
			r.Runners.Remark(remark)
		}
		seen, left = used, now
	}
}

// remarkUnstarted names a unit that a reload has stopped, until somebody starts, stops or removes its app.
func (r *Reloader) remarkUnstarted(u stoppedUnit) (over bool) {
	a := r.statusOf(u.App)
	over = !r.Agent.Config().TakesUnit(r.Roster.Self, u.Unit) || a.Wanted || a.Order != nil && a.Order.At.UTC().After(u.at)
	remark := trouble.Trouble{App: u.App, Kind: trouble.Unstarted, Advice: "Run: regent apply"}
	if !over && r.applies.Load() == 0 {
		remark.Text = fmt.Sprintf("a reload has stopped %s, and nobody has started the app", u.Unit)
	}
	r.Runners.Remark(remark)
	return over
}

// startFollowsMax is how long "regent apply" may take from a reload to the start of the app.
const startFollowsMax = 10 * time.Second

// expectStart holds the remark back during a reload of "regent apply", and shortly after it. The command may have died by then.
func (r *Reloader) expectStart() (reloaded func()) {
	r.applies.Add(1)
	return func() { time.AfterFunc(startFollowsMax, func() { r.applies.Add(-1) }) }
}

// stoppedUnit is a unit that ran until a reload made it an app.
type stoppedUnit struct {
	config.RunningUnit
	at time.Time
}

func (r *Reloader) statusOf(app policy.App) status.App {
	apps := r.Agent.Status().Apps
	if i := slices.IndexFunc(apps, func(a status.App) bool { return a.Name == app }); i >= 0 {
		return apps[i]
	}
	return status.App{}
}
