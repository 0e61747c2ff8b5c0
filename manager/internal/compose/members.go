package compose

// What does the stand-in know about the containers of its instance, and what does it report? This file has no I/O.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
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
	purpose   purpose
	crashes   crashes

	failure    error     // the last one
	steadyFrom time.Time // the start of the last run that has ended, and has lasted for restart.within
	illSince   time.Time // since when it fails its healthcheck; zero: it does not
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
	return m.phase == running && m.Healthcheck.isSet() && m.State.Health.Status != "healthy"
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
	if m.crashes.restarts > 0 {
		text += fmt.Sprintf(", restarts: %d", m.crashes.restarts)
	}
	return text
}

// members are all containers of an instance.
type members struct {
	StandIn
	model   Model
	all     []*member // sorted by service
	relapse bool      // see illness
	up      bool      // compose has started all services
	ready   bool      // see Report
}

func newMembers(in StandIn, m Model, containers []Container, last Report) members {
	ms := members{StandIn: in, model: m, relapse: last.Ready && last.Unhealthy != ""}
	for _, c := range containers {
		ms.all = append(ms.all, &member{Container: c, purpose: m.purposeOf(c.Labels.Service)})
	}
	slices.SortFunc(ms.all, func(a, b *member) int {
		return cmp.Or(cmp.Compare(a.Labels.Service, b.Labels.Service), cmp.Compare(a.Name, b.Name))
	})
	return ms
}

// fail notes the failure of a container, and returns the remedy with the pause before it.
func (ms *members) fail(m *member, e containerEnd, now time.Time) (remedy, time.Duration) {
	if m.phase, m.failure = down, e.failure(); e.ran >= ms.Restart.Within {
		m.steadyFrom = m.State.StartedAt
	}
	waits := slices.ContainsFunc(ms.all, func(other *member) bool {
		own, its, age := m.Labels.Service, other.Labels.Service, now.Sub(other.State.StartedAt)
		return own != its && sibling{
			age: age, needed: ms.model.dependsOn(own, its), dependent: ms.model.dependsOn(its, own),
			settled:  other.phase == unstarted || other.phase == finished || other.phase == running && other.State.Health.Status == "healthy",
			unsteady: other.crashes.inRow > 1 && (other.phase == down || age < ms.Restart.Within),
			sufficed: m.steadyFrom.After(other.State.StartedAt),
		}.mayBeAwaited(ms.StartTimeout)
	})
	return m.crashes.count(e, ms.model.restartRule(m.Labels.Service), crashLimit{ms.Restart.Max, ms.Restart.Within, ms.Restart.Backoff}, waits)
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
	for _, m := range ms.all {
		name, awaited := m.Labels.Service, ""
		if slices.ContainsFunc(ms.all, func(other *member) bool { return other != m && other.Labels.Service == name }) {
			name += " " + m.Labels.Number
		}
		states = append(states, name+": "+m.state(now))
		r.Down, r.Forwards = cmp.Or(r.Down, m.downText(now)), append(r.Forwards, m.forwards()...)
		if m.Healthcheck.isSet() {
			r.StartTime += m.Healthcheck.verdictMax()
		}
		switch {
		case m.phase == unstarted, m.phase == running && !runs(m.Container):
			awaited = "the service " + name + " does not run"
		case m.lacksPass():
			awaited = "the service " + name + " has not passed its healthcheck"
			if m.purpose.passed && m.State.Health.Status == "starting" && !ms.OwnHealth { // after a restart
				r.Down = cmp.Or(r.Down, awaited+" since its restart")
			}
		}
		r.Awaited = cmp.Or(r.Awaited, m.downText(now), awaited)
		ill := illness{ownReady: ms.OwnReady, ownHealth: ms.OwnHealth, passed: m.purpose.passed, relapse: ms.relapse, lasted: now.Sub(m.illSince)}
		if m.phase == running && !m.illSince.IsZero() && ill.endsApp() {
			r.Unhealthy = cmp.Or(r.Unhealthy, "the service "+name+" fails its healthcheck")
		}
	}
	if !ms.up {
		r.Awaited = cmp.Or(r.Awaited, "compose has not started all services")
	}
	ms.ready = ms.ready || r.Awaited == ""
	r.Ready, r.Services = ms.ready, strings.Join(states, "; ")
	return r
}
