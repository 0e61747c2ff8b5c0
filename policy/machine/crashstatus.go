package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// CrashReport is what a node tells about an app's crashes there. Safety does not depend on it.
type CrashReport struct {
	Last     status.Exit `json:"last,omitzero"`
	Down     bool        `json:"down,omitempty"` // the app has not run there since, and got no start or stop command
	Loop     bool        `json:"loop,omitempty"` // the node has given up after a crash loop
	Restarts int         `json:"restarts,omitempty"`
	Next     policy.Time `json:"next,omitempty"` // when the node's pause is over
}

func (m *Machine) crashReport(a *app) CrashReport {
	r := CrashReport{Last: a.crashes.last, Down: a.crashes.down, Loop: a.isCrashLoop(), Restarts: a.crashes.restarts}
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

func (m *Machine) nextAttempt(a *app) attempt {
	var at Instant
	switch {
	case !a.started || !a.permitted || a.run != nil:
	case a.failed != "":
		if a.Spec != nil || a.retriesLocally() {
			at = a.tryAgain
		}
	case a.Spec == nil:
		at = a.restartAt
	case a.claim != nil && a.claim.state == claimRestarting:
		at = a.claim.restart
	}
	if at == a.crashes.next.at {
		return a.crashes.next
	}
	return attempt{at, m.wallAt(at)}
}

// addCrashes adds the reports of all nodes to the status of an app, and detects the state "backoff".
func (m *Machine) addCrashes(a *app, s *status.App) {
	var down, crashed bool
	var next policy.Time
	add := func(n node.Name, r CrashReport, failure string) {
		s.Restarts += r.Restarts
		if old := cmp.Or(s.LastExit, &status.Exit{}); cmp.Or(cmp.Compare(r.Last.Epoch, old.Epoch), cmp.Compare(r.Last.Time, old.Time)) > 0 {
			r.Last.Node = n
			s.LastExit, down = new(r.Last), r.Down && (s.Local() || r.Last.Epoch == s.Epoch)
		}
		if r.Next != 0 && (s.Node == "" || s.Node == n && failure == "") {
			next = min(cmp.Or(next, r.Next), r.Next)
			crashed = crashed || failure == "" || r.Loop
		}
	}
	add(m.cfg.Self, m.crashReport(a), a.failed)
	for mb, ab := range m.reporters(a) {
		if mb.isUp() {
			add(mb.name, ab.Crashes, ab.Error)
		}
	}
	switch {
	case s.State == status.AppStarting && crashed, s.Local() && s.State == status.AppStopped && crashed:
		s.State, s.Cause, s.Node, s.NextAttempt = status.AppBackoff, status.CauseBackoff, "", next
	case s.State == status.AppFailed, s.State == status.AppWaiting && s.Cause == status.CauseNobody:
		if s.NextAttempt = next; crashed {
			s.State = status.AppBackoff
		}
	case s.State == status.AppStopped && down && (s.Local() || s.Cause == status.CauseStopped),
		s.State == status.AppStopped && s.Cause == status.CauseStopped && a.hasEndedNodes() && !m.isOrderedToStop(a): // a node that exits loses its crash reports
		s.Cause = status.CauseEnded
	}
	if s.State == status.AppStopped && down && m.startUndoneOn(a, s.LastExit.Node) && !a.hasErlangDefaults() {
		s.State = status.AppFailed
	}
	if e := s.LastExit; e != nil && (s.State == status.AppBackoff || s.Cause == status.CauseEnded && s.Error == "") {
		s.Error, s.Since = fmt.Sprintf("%s: %s", e.Node, e.Reason), e.Time
	}
}

// startUndoneOn reports whether a failed start on node n has ended the start command.
func (m *Machine) startUndoneOn(a *app, n node.Name) bool {
	return m.failedOn(m.head(a), n) && (!m.reportOf(m.head(a), n).Started || m.runOrder(a).Is(policy.OrderStart))
}

// addBlocked marks an app as blocked if it looks about to start, but can't run until an operator acts.
func (m *Machine) addBlocked(a *app, s *status.App) {
	broken := slices.IndexFunc(s.Candidates, func(c status.Candidate) bool {
		return c.Standing == status.StandingDisk || c.Standing == status.StandingNoRecords
	})
	switch {
	case s.State == status.AppStopped && m.phase == PhaseUp && !m.bucket.ready && m.disk.remembers(): // it may start when the records are read
		s.State, s.Cause = status.AppWaiting, status.CauseStore
	case s.State != status.AppWaiting && s.State != status.AppFailingOver:
	case a.rec != nil && m.cannotReadStore() && !m.session.valid(m.now):
		s.State, s.FailoverAt, s.Error = status.AppBlocked, 0, fmt.Sprintf("no quorum: %s can't reach the store", m.cfg.Self)
	case s.Cause == status.CauseNobody && broken >= 0:
		s.State, s.Error = status.AppBlocked, s.Candidates[broken].Sentence()
	}
}

// hasEndedByItself reports whether the app is stopped although no operator has stopped it. For a distributed
// app the record says so, because a node forgets its crash reports when it restarts.
func (m *Machine) hasEndedByItself(a *app, s *status.App) bool {
	if s.State != status.AppStopped || m.isOrderedToStop(a) || s.StoppedBy != "" {
		return false
	}
	return s.Cause == status.CauseEnded || a.isStopped() && a.rec.Finished != 0 && a.rec.Finished == a.rec.Owner.Epoch
}
