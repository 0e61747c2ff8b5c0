package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// CrashReport is what a node tells about an app's crashes there. Safety does not depend on it.
type CrashReport struct {
	Last     status.Exit `json:"last,omitzero"`
	Down     bool        `json:"down,omitempty"` // the app has not run there since, and got no start or stop command
	Loop     bool        `json:"loop,omitempty"` // the node has given up after a crash loop
	Restarts int         `json:"restarts,omitempty"`
	Recurs   bool        `json:"recurs,omitempty"`
	Next     policy.Time `json:"next,omitempty"` // when the node's pause is over

	Reruns       bool        `json:"reruns,omitempty"`        // the app is between two runs there, and has not crashed
	FailedAt     policy.Time `json:"failed_at,omitempty"`     // see status.Candidate.FailedAt
	FailedLately bool        `json:"failed_lately,omitempty"` // see fitness.State.FailedLately
}

func (m *facts) crashReport(a *app) CrashReport {
	c := a.crashes.Summary()
	r := CrashReport{Last: c.Last, Down: c.Down, Loop: a.fitness.FailedBy(fitness.CrashLoop), Restarts: c.Restarts, Recurs: c.Recurs}
	r.Reruns = a.isBetweenRunsHere()
	r.FailedAt = a.fitness.FailedAt()
	r.FailedLately = a.fitness.FailedLately()
	if next := m.nextAttempt(a); next.at > m.now {
		r.Next = next.wall
	}
	return r
}

// attempt is the end of a pause after a crash or a failed start.
type attempt struct {
	at   Instant
	wall policy.Time // computed only once, so that a step of the wall clock does not change the report
}

func (m *facts) nextAttempt(a *app) attempt {
	var at Instant
	switch {
	case !a.started || !a.permitted || a.run != nil:
	case a.fitness.Failed():
		if a.Spec != nil || a.retriesLocally() {
			at = a.fitness.RetryAt()
		}
	case a.Spec == nil:
		at = a.restartAt
	case a.claim != nil && a.claim.state == claimRestarting:
		at = a.claim.restart
	}
	if at == a.attempt.at {
		return a.attempt
	}
	return attempt{at, m.wallAt(at)}
}

// startUndoneOn reports whether a failed start on node n has ended the start command.
func (m *facts) startUndoneOn(a *app, n node.Name) bool {
	return m.failedOn(m.head(a), n) && (!m.reportOf(m.head(a), n).Started || m.runOrder(a).Is(policy.OrderStart))
}

// wallAt returns what the wall clock showed at an instant.
func (m *facts) wallAt(t Instant) policy.Time {
	return m.cfg.Wall() - policy.Time(m.now.Sub(t).Milliseconds())
}

// failedAt returns the time of the expired failure because of which node n stands back, or 0.
func (m *facts) failedAt(a *app, n node.Name) policy.Time {
	if n == m.cfg.Self {
		return a.fitness.FailedAt()
	}
	return m.reportOf(a, n).Crashes.FailedAt
}
