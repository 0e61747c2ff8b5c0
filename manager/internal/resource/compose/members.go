package compose

// What does the stand-in know about the containers of its instance, and what does it report? This file has no I/O.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/resource/project"
	"github.com/regent/regent/policy/trouble"
)

type phase int

const (
	unstarted phase = iota
	running
	down // it has failed or was stopped, and may start again
	finished
)

// member is a container of the running app.
type member struct {
	Container // as Docker has last described it
	phase     phase
	purpose   project.Purpose
	crashes   project.Crashes
	streak    trouble.ShortRuns

	failure    error     // the last one
	steadyFrom time.Time // the start of the last run that has ended, and has lasted for restart.within
	passedAt   time.Time // the start of the last run whose healthcheck has passed
	stopping   bool      // somebody has just told Docker to stop it
	illSince   time.Time // since when it fails its healthcheck; zero: it does not

	failedAt [3]time.Time // the last failures, oldest first
}

// settleTime is how long a restarted service must run until it counts as back. One that waits for another fails again sooner.
const settleTime = 3 * time.Second

// downText says why the service does not work, although it has been started.
func (m *member) downText(now time.Time) string {
	if m.phase == down || m.phase == running && m.failure != nil && now.Sub(m.State.StartedAt) < settleTime {
		return fmt.Sprintf("the service %s %v", m.Labels.Service, m.failure)
	}
	return ""
}

func (m *member) lacksPass() bool {
	return m.phase == running && m.isChecked() && m.State.Health.Status != "healthy"
}

// isChecked leaves out a borrowed healthcheck until it has passed, as that of a web server never does in a worker.
func (m *member) isChecked() bool {
	return m.Healthcheck.isSet() && (!m.purpose.BorrowsCheck || m.purpose.Passed)
}

// recovers reports whether the container has been restarted, and has not shown yet that it works.
// One without a healthcheck can never show that, so its time is short.
func (m *member) recovers(now time.Time, startTimeout time.Duration) bool {
	limit := cmp.Or(startTimeout, project.WaitForOther)
	if m.isChecked() {
		limit = cmp.Or(startTimeout, project.WaitForNeeded)
	}
	restarted := m.failure != nil || m.purpose.Passed
	return m.phase == down || m.phase == running && restarted && !m.passedAt.Equal(m.State.StartedAt) && now.Sub(m.State.StartedAt) < limit
}

func (m *member) state(now time.Time) string {
	text := "running"
	switch {
	case m.phase == unstarted:
		return "not started"
	case m.phase == finished:
		return "finished"
	case m.downText(now) != "":
		text = "restarting"
	case m.State.Status == "paused":
		text = "paused"
	case m.State.Health.Status == "starting":
		text = "starting"
	case m.State.Health.Status != "":
		text += ", " + m.State.Health.Status
	}
	if m.crashes.Restarts > 0 {
		text += fmt.Sprintf(", restarts: %d", m.crashes.Restarts)
	}
	return text
}

// members are all containers of an instance.
type members struct {
	StandIn
	model   Model
	all     []*member // sorted by service
	relapse string    // the service whose healthcheck has ended the instance before this one
	up      bool      // compose has started all services
	ready   bool      // see Report
	exited  time.Time // the same
}

func newMembers(in StandIn, m Model, containers []Container, last Report) members {
	ms := members{StandIn: in, model: m}
	if last.Ready {
		ms.relapse = last.Unhealthy
	}
	for _, c := range containers {
		ms.all = append(ms.all, &member{Container: c, purpose: m.purposeOf(c.Labels.Service)})
	}
	slices.SortFunc(ms.all, func(a, b *member) int {
		return cmp.Or(cmp.Compare(a.Labels.Service, b.Labels.Service), cmp.Compare(a.Name, b.Name))
	})
	return ms
}

// fail notes the failure of a container, and returns the remedy with the pause before it.
func (ms *members) fail(m *member, e project.ContainerEnd, now time.Time) (project.Remedy, time.Duration) {
	if e.IsOwn() {
		ms.exited = cmp.Or(m.State.FinishedAt, now)
	}
	own := m.Labels.Service
	hasGuests := slices.ContainsFunc(ms.model.names(), func(guest string) bool { return ms.model.livesIn(guest, own) })
	if ms.Restart.Always && e.IsClean() && !hasGuests && !m.streak.Ended(e.Ran) {
		m.failure = nil
		return project.RestartAlone, 0
	}
	if m.phase, m.failure = down, e.Failure(); e.Ran >= ms.Restart.Within {
		m.steadyFrom = m.State.StartedAt
	}
	m.failedAt = [...]time.Time{m.failedAt[1], m.failedAt[2], now}
	if hasGuests {
		return project.RestartApp, 0
	}
	waits := slices.ContainsFunc(ms.all, func(other *member) bool {
		its, age := other.Labels.Service, now.Sub(other.State.StartedAt)
		s := project.Sibling{
			Needed: ms.model.dependsOn(own, its), Dependent: ms.model.dependsOn(its, own),
			Unsteady: other.crashes.InRow > 1 && (other.phase == down || age < ms.Restart.Within),
		}
		if other.phase != down && !other.stopping {
			s.Age, s.Sufficed = age, m.steadyFrom.After(other.State.StartedAt)
			s.Settled = other.phase != running || other.State.Health.Status == "healthy"
		}
		return own != its && s.MayBeAwaited(ms.Checks.StartTimeout)
	})
	return m.crashes.Count(e, ms.model.restartRule(m.Labels.Service), project.CrashLimit{Max: ms.Restart.Max, Within: ms.Restart.Within, Backoff: ms.Restart.Backoff}, waits)
}

// stranded returns an error if somebody has restarted a service without those that live in its namespaces.
func (ms *members) stranded(now time.Time) error {
	for _, guest := range ms.all {
		for _, host := range ms.all {
			since := host.State.StartedAt
			if guest.phase == running && guest.State.StartedAt.Before(since) && now.Sub(since) > guest.Grace()+project.RelapseMax && ms.model.livesIn(guest.Labels.Service, host.Labels.Service) {
				return fmt.Errorf("the service %s has lost the namespace of %s, which has restarted", guest.Labels.Service, host.Labels.Service)
			}
		}
	}
	return nil
}

// isIll reports whether the container's healthcheck ends the app.
func (ms *members) isIll(m *member, now time.Time) bool {
	return m.phase == running && !m.illSince.IsZero() && m.isChecked() && project.Illness{
		OwnReady: ms.Checks.Ready.IsSet(), OwnHealth: ms.Checks.Health.IsSet(), Passed: m.purpose.Passed, Relapse: ms.relapse == m.Labels.Service, Lasted: now.Sub(m.illSince),
		Recovers: slices.ContainsFunc(ms.all, func(other *member) bool {
			return (other == m || ms.model.dependsOn(m.Labels.Service, other.Labels.Service)) && other.recovers(now, ms.Checks.StartTimeout)
		}),
	}.EndsApp()
}

// isRestlessSidecar reports whether nothing is known to need the container, and it restarts so often that the app's own health
// check might never reach a verdict. The files alone can't tell a sidecar from a database that no depends_on names.
func (ms *members) isRestlessSidecar(m *member, now time.Time) bool {
	return ms.model.maybeSidecar(m.Labels.Service) && now.Sub(m.failedAt[0]) < 2*max(ms.Checks.StartTimeout, project.WaitForNeeded)
}

// isSteady reports whether the container has been running for a while, and nothing about it is in doubt.
func (m *member) isSteady(now time.Time) bool {
	return m.phase == running && m.illSince.IsZero() && m.State.Health.Status != "starting" && now.Sub(m.State.StartedAt) > 2*settleTime
}

// areSteady reports whether the report stays the same until a member changes.
func (ms *members) areSteady(now time.Time) bool {
	return ms.ready && !slices.ContainsFunc(ms.all, func(m *member) bool { return m.phase != finished && !m.isSteady(now) })
}

// unfinished returns the services that have work left.
func (ms *members) unfinished() (services []string) {
	for _, m := range ms.all {
		if m.phase != finished {
			services = append(services, m.Labels.Service)
		}
	}
	return slices.Compact(services)
}

// report also notes whether the project has been ready. runs() reports whether a container has a process.
func (ms *members) report(now time.Time, runs func(Container) bool) (r Report) {
	var states []string
	r.Exited = ms.exited
	r.AllRun, r.OnlySidecars = ms.up, true
	for _, m := range ms.all {
		name, awaited := m.Labels.Service, ""
		if slices.ContainsFunc(ms.all, func(other *member) bool { return other != m && other.Labels.Service == name }) {
			name += " " + m.Labels.Number
		}
		states = append(states, name+": "+m.state(now))
		r.Down, r.Forwards = cmp.Or(r.Down, m.downText(now)), append(r.Forwards, m.forwards()...)
		if m.downText(now) != "" {
			r.AllRun, r.OnlySidecars = false, r.OnlySidecars && ms.isRestlessSidecar(m, now)
		}
		if m.Healthcheck.isSet() {
			timeout := cmp.Or(m.Healthcheck.Timeout, 30*time.Second)
			r.CheckTimeout = min(cmp.Or(r.CheckTimeout, timeout), timeout)
		}
		if m.isChecked() {
			r.StartTime, r.FirstCheck = r.StartTime+m.Healthcheck.verdictMax(), max(r.FirstCheck, cmp.Or(m.Healthcheck.Interval, 30*time.Second))
		}
		switch {
		case m.phase == unstarted, m.phase == running && !runs(m.Container):
			awaited, r.AllRun = "the service "+name+" does not run", false
		case m.lacksPass():
			awaited = "the service " + name + " has not passed its healthcheck"
			if m.purpose.Passed && !m.passedAt.Equal(m.State.StartedAt) && !ms.Checks.Health.IsSet() { // after a restart
				r.Down = cmp.Or(r.Down, awaited+" since its restart")
			}
		}
		r.Awaited = cmp.Or(r.Awaited, m.downText(now), awaited)
		if ms.isIll(m, now) {
			r.Unhealthy = cmp.Or(r.Unhealthy, m.Labels.Service)
		} else if m.purpose.Passed && !m.illSince.IsZero() && !ms.Checks.Health.IsSet() { // excused, but not well
			r.Down = cmp.Or(r.Down, "the service "+name+" is unhealthy")
		}
	}
	if !ms.up {
		r.Awaited = cmp.Or(r.Awaited, "compose has not started all services")
	}
	ms.ready = ms.ready || r.Awaited == ""
	r.Ready, r.Services = ms.ready, strings.Join(states, "; ")
	return r
}
