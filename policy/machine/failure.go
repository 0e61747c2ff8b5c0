package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// When has an app "failed here"? After a failed start or a crash loop (runEnd.failure), if a start would fail (noteBroken), or if
// the app has made this node exit (recallFailure). Package fitness holds the mark, and lists what clears it. See also expiry.go.

// failedHere marks the app's group as failed on this node.
func (m *Machine) failedHere(a *app, f fitness.Failure) {
	if f.App = a.App; m.head(a) != a {
		a, f.Why = m.head(a), a.blame(f.Why)
	}
	if f.Kind == fitness.CrashLoop {
		f.Why = trouble.CrashLoop + f.Why
	}
	f.At = m.cfg.Wall()
	a.fitness.Fail(m.now, f, m.jitter(a))
	a.take, m.heartbeat.changed = takeNone, true
	a.passOver.holds = false
}

// failure describes an end after which this node gives up: a failed start, or the last crash of a loop.
func (e runEnd) failure(now Instant) fitness.Failure {
	f := fitness.Failure{Why: e.reason, Fault: e.fault, Curable: e.unfit, OnTrial: e.onTrial, EndedAt: now}
	if !e.couldNotStart() {
		f.Kind = fitness.CrashLoop
	} else if e.wrongData {
		f.Kind = fitness.WrongData
	}
	return f
}

// failedOn reports whether the app's last start on node n has failed.
func (m *facts) failedOn(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.fitness.Failed()
	}
	return m.reportOf(a, n).Unable == status.StandingFailed
}

// mayTryAgain reports whether a node may run an app that has failed there: its pause is over, and
// nobody else runs the app. A running app is never moved to a node where it failed.
func (m *facts) mayTryAgain(a *app, n node.Name) bool {
	owner := m.liveOwner(a)
	if n == m.cfg.Self {
		return m.retryIsDue(a, n) && (owner == "" || owner == n)
	}
	return a.startedAgain() || m.retryIsDue(a, n) && owner == ""
}

// retryIsDue reports whether the pause after the app's failure on node n is over.
func (m *facts) retryIsDue(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return m.passed(a.fitness.RetryAt())
	}
	return m.reportOf(a, n).Retry
}

// decideFailure notes failures from before this node was up, and tells the others when a pause is over.
func (m *Machine) decideFailure(a *app) {
	m.noteBroken(a)
	m.recallFailure(a)
	if a.fitness.Failed() && !a.fitness.OffersRetry() && m.passed(a.fitness.RetryAt()) {
		a.fitness.OfferRetry()
		m.heartbeat.changed = true
	}
}

// noteBroken records a failed start if the app's command is unusable and another node now owns
// the app. Otherwise this node would take the app over, and then fail to start it.
func (m *Machine) noteBroken(a *app) {
	switch {
	case a.intent != nil || a.run != nil: // a real start shows whether the command works
		a.fitness.DropProblem()
	case a.fitness.HasProblem() && a.rec != nil && m.live(a.rec.Owner) && a.rec.Owner.Node != m.cfg.Self && a.listed(m.cfg.Self):
		f := a.fitness.TakeProblem()
		m.failedHere(a, f)
		m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Warning: true, Detail: f.Why})
	}
}

// ProgramsChecked names all apps that could not start on this node now. The values say why, and are only for display.
type ProgramsChecked struct {
	Broken map[policy.App]string
	Began  Instant // when the node began to look; 0: now
}

// A program or a link may vanish long after the boot. The node then counts as failed for that app until it is back, so that
// the status shows the problem, and no drain relies on this node.
func (in ProgramsChecked) apply(m *Machine) {
	in.Began = cmp.Or(in.Began, m.now)
	for _, a := range m.apps {
		group, why := m.groupOrSelf(a), in.Broken[a.App]
		if lacks := why != ""; lacks != a.lacks {
			a.lacks = lacks
			m.touch(a)
			m.markChanged()
		}
		if standsBy := !group[0].fitness.Failed() && a.run == nil && a.claim == nil; (standsBy || why == "") && a.fitness.Found(why) {
			m.touch(a)
		}
		// If a failure has undone the start command, only that failure still shows why the app is down.
		undone := !a.started && m.liveOwner(a) == "" && slices.ContainsFunc(group, func(b *app) bool { return b.crashes.Summary().Down })
		if a == group[0] && !undone && a.fitness.Examined(in.lookAt(group)) {
			m.touch(a)
			m.markChanged()
		}
	}
}

func (in ProgramsChecked) lookAt(group []*app) fitness.Look {
	l := fitness.Look{Began: in.Began}
	if a := firstWhere(group, func(a *app) bool { return in.Broken[a.App] != "" }); a != nil {
		if l.App, l.Why = a.App, in.Broken[a.App]; a != group[0] {
			l.Why = a.blame(l.Why)
		}
	}
	return l
}

// recallFailure checks once, before the first claim, whether the app's record says that a failed start or
// repeated crashes recently made this node exit. If so, the app is marked as failed here. Otherwise a
// node that is restarted within the failover timeout would get the app back each time, and no other node
// could try.
func (m *Machine) recallFailure(a *app) {
	rec := a.rec
	if rec == nil || !m.spec.settled() || !a.fitness.FirstRecall() {
		return
	}
	exits, failed := 0, false
	for _, e := range rec.Ended {
		if e.Node == m.cfg.Self && recent(e, m.cfg.Wall()) {
			exits, failed = exits+1, e.Failed
		}
	}
	awaited := a.Spec.Timeout == policy.Infinite && rec.Owner.Node == m.cfg.Self // no other node would try
	if !failed && exits < 2 || awaited || a.intent != nil {
		return
	}
	m.failedHere(a, fitness.Failure{Why: "the app has made this node exit"})
	if a.Spec.Timeout != policy.Infinite && rec.Owner.Node == m.cfg.Self { // the others wait for the failover timeout first
		a.fitness.Postpone(a.timeout())
	}
}

// hasFailedHere also holds after the mark has expired, as long as this node stands back.
func (a *app) hasFailedHere() bool { return a.fitness.Failed() || a.fitness.StandsBack() }
