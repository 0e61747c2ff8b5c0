package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
)

// With Knobs.Job, the last app of the group is a job. Its instance fails and hangs like any other, and operators give it all
// commands. The other members are judged as if it did not exist. Package schedule simulates the runs inside the instance.

// WithJob makes the last member of the group a job. It reports false if there is no group.
func (k *Knobs) WithJob() bool {
	if k.Job = k.Together > 0; k.Job {
		k.Specs[k.Together-1].Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(k.Apps[k.Together-1].StopMax)}
	}
	return k.Job
}

func (k *Knobs) isJob(app policy.App) bool { return k.Job && app == k.Specs[k.Together-1].App }

// steerJob ends the present run of a held job at some time. Some runs outlast the hold.
func (w *World) steerJob(a *simNode, order machine.SteerJob) {
	if order.Held != 0 {
		w.tell(a, w.work.upTo(2*w.Knobs.Apps[w.Knobs.Together-1].StopMax+1), machine.JobIdle{Run: order.Run, Held: order.Held})
	}
}

// checkHarm checks that no other app stops because of the job.
func (w *World) checkHarm(e audit.Event) {
	if k := w.Knobs; k.Job && e.Type == audit.AppStopping && !k.isJob(e.App) && strings.Contains(e.Detail, string(k.Specs[k.Together-1].App)) {
		w.check.Fail("J1", "%s stops because of its job: %s", e.App, e.Detail)
	}
}

// checkJobStart checks that all that a job needs is up on the node that starts the job.
func (w *World) checkJobStart(job *run) {
	for _, s := range w.Knobs.Specs[:w.Knobs.Together-1] {
		serves := func(r *run) bool { return r.app == s.App && r.pid == job.pid && r.up && !r.idle }
		if w.Knobs.needs(job.app, s.App) && !slices.ContainsFunc(w.allRuns(), serves) && !w.hasJustEnded(job.node, s.App) {
			w.check.Fail("J2", "%s starts although %s is not up", job.app, s.App)
		}
	}
}

// hasJustEnded reports whether the node has yet to learn of the end of an app that it has started.
func (w *World) hasJustEnded(a *simNode, app policy.App) bool {
	said := a.m.Status()
	return slices.Contains(said.Instances, app) && !slices.ContainsFunc(w.allRuns(), func(r *run) bool { return r.app == app && r.node == a })
}

// hasFitData reports whether the node of the job's service has looked at the job's data, and may start on it.
func (w *World) hasFitData(job policy.App) bool {
	a := w.nodeOf(w.appRecord(w.Knobs.Specs[0].App).Owner.Node)
	if !w.Knobs.Copies || a == nil {
		return true
	}
	if w.isSuperseded(a, w.datasets[job]) { // a start would replace a standby's later files, so a person must choose
		return false
	}
	report := w.withCopier(a, w.datasets[job], w.datasets[job].judge(a))
	return report.State == appdata.Fit && report == a.stampers[job].told && !w.awaitsHolder(a, w.datasets[job])
}

// strayJob checks that the job runs only beside its service. After all were told to start, a job without defects must run there.
func (w *World) strayJob(how rest, i int) string {
	app, k := w.Knobs.Specs[i].App, w.Knobs
	runs := slices.ContainsFunc(w.allRuns(), func(r *run) bool { return r.app == app })
	if why := w.apart(app); why != "" && (runs || how == restStart && !w.isOut(app) && w.hasFitData(app) && k.Apps[i].FailStart == 0 && k.Apps[i].CrashMean == 0) {
		return fmt.Sprint("the job: ", why)
	}
	return ""
}
