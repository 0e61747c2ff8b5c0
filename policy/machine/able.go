package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file says whether a node can run an app. Claims, heartbeats, why, status and doctor all ask
// here.

// inability returns why a node can't run the app now; empty: it can.
func (m *Machine) inability(a *app, n node.Name) (status.Standing, string) {
	if n == m.cfg.Self {
		return m.ownInability(a)
	}
	mb := m.memberOf[n]
	if mb == nil || !mb.present() {
		return status.StandingAbsent, ""
	}
	ab := mb.apps[a.App]
	switch {
	case mb.beat.Hidden:
		return status.StandingHidden, ""
	case mb.beat.Phase == PhaseSyncing:
		return status.StandingSyncing, ""
	case mb.beat.Phase == PhaseClosing:
		return status.StandingClosing, ""
	case !ab.Started && ab.Unable != status.StandingUndefined:
		return status.StandingUnstarted, ""
	case ab.Unable == status.StandingFailed && (a.startedAgain() || ab.Retry && m.liveOwner(a) == ""):
	case ab.Unable != "":
		return ab.Unable, ab.Error
	}
	if mb.beat.Session == "" {
		return status.StandingNoSession, ""
	}
	return "", ""
}

func (m *Machine) ownInability(a *app) (status.Standing, string) {
	switch {
	case m.cfg.Hidden:
		return status.StandingHidden, ""
	case m.life == lifeSyncing:
		return status.StandingSyncing, ""
	case m.life != lifeUp:
		return status.StandingClosing, ""
	case !a.Defined && a.permitted:
		return status.StandingUndefined, ""
	case !a.started:
		return status.StandingUnstarted, ""
	}
	if s, why := m.unableEvenIfTold(a); s != "" && !(s == status.StandingFailed && m.mayTryAgain(a)) {
		return s, why
	}
	if !m.session.valid(m.now) {
		return status.StandingNoSession, ""
	}
	return "", ""
}

// runnable reports whether this node may run the app, with or without a session.
func (m *Machine) runnable(a *app) bool {
	s, _ := m.ownInability(a)
	return s == "" || s == status.StandingNoSession
}

// unableEvenIfTold returns why this node could not run the app even if it was told to. The
// heartbeats say so.
func (m *Machine) unableEvenIfTold(a *app) (status.Standing, string) {
	switch {
	case !a.permitted:
		return status.StandingDenied, ""
	case !a.Defined:
		return status.StandingUndefined, ""
	case a.newer && a.claim == nil || m.spec.newer && !m.spec.settled():
		return status.StandingNewer, ""
	case m.lacksDisk(a):
		return status.StandingDisk, ""
	case a.Spec != nil && a.claim == nil && m.blind():
		return status.StandingNoRecords, ""
	case a.failed != "": // last, because the node may try again in spite of it
		return status.StandingFailed, a.failed
	}
	return "", ""
}

const noStateFile = "the data directory: its state file can't be written"

// diskPatience is how long writes of the state file may fail before this node counts as unable.
const diskPatience = time.Second

// lacksDisk reports whether a start needs an epoch that can't be written to disk. An app that runs
// already goes on.
func (m *Machine) lacksDisk(a *app) bool {
	if a.Spec == nil || a.run != nil || a.claim != nil && a.durable >= a.claim.epoch {
		return false
	}
	return m.stuck() || m.disk.broken && m.passed(m.disk.since.Add(diskPatience))
}

// failure is the last failed start of an app on this node. The node is not chosen for a while.
type failure struct {
	failed   string        // why the app failed here; empty: it may start
	tryAgain Instant       // when this node may be chosen again
	pause    time.Duration // length of the pause until then
	retries  bool          // the pause is over, and the others were told
	recalled bool          // see recallFailure
}

// The pause after a failed start doubles each time.
const (
	failurePause    = 10 * time.Second
	failurePauseMax = 10 * time.Minute
)

// failedHere notes that the app failed here, and begins the pause.
func (m *Machine) failedHere(a *app, why string) {
	if m.now.Sub(a.tryAgain) > failurePauseMax {
		a.pause = 0 // the app has run well since, or was not needed here
	}
	a.pause = min(max(2*a.pause, failurePause), failurePauseMax)
	a.failed, a.take, a.tryAgain, a.retries = why, takeNone, m.now.Add(a.pause), false
	m.beats.changed = true
}

// noteBroken counts a command that was broken at boot as a failed start, as soon as another node has
// the app. A takeover would stop that instance for nothing.
func (m *Machine) noteBroken(a *app) {
	switch {
	case a.intent != nil || a.run != nil: // a real start will tell
		a.Broken = ""
	case a.Broken != "" && a.rec != nil && m.live(a.rec.Owner) && a.rec.Owner.Node != m.cfg.Self && a.listed(m.cfg.Self):
		m.failedHere(a, a.Broken)
		m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Warning: true, Detail: a.Broken})
		a.Broken = ""
	}
}

// recallFailure looks at the record once, before the first claim. If a failed start or
// repeated crashes have just made this node exit, the failure still counts. Otherwise a supervisor that
// restarts the node within the Timeout would keep the app from all other nodes.
func (m *Machine) recallFailure(a *app) {
	rec := a.rec
	if a.recalled || rec == nil || !m.spec.settled() {
		return
	}
	a.recalled = true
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
	m.failedHere(a, "it has made this node exit")
	if a.Spec.Timeout != policy.Infinite && rec.Owner.Node == m.cfg.Self { // the others wait for the Timeout first
		a.tryAgain = a.tryAgain.Add(a.timeout())
	}
}

// startsElsewhere shortens the pause when the app runs on another node. The reason for the failure
// here may be gone, and this node may be needed for a failover.
func (m *Machine) startsElsewhere(a *app) {
	a.pause, a.tryAgain = 0, min(a.tryAgain, m.now.Add(failurePause))
}

// mayTryAgain reports whether the pause after a failed start is over and nobody else runs the app.
// A running app is never moved to a node where it failed.
func (m *Machine) mayTryAgain(a *app) bool {
	if a.Spec == nil || !m.passed(a.tryAgain) {
		return false
	}
	owner := m.liveOwner(a)
	return owner == "" || owner == m.cfg.Self
}

// sayRetry tells the others when the pause after a failed start is over.
func (m *Machine) sayRetry(a *app) {
	if a.failed != "" && !a.retries && a.Spec != nil && m.passed(a.tryAgain) {
		a.retries, m.beats.changed = true, true
	}
}

func (a *app) listed(n node.Name) bool {
	if a.Spec == nil {
		return false
	}
	_, listed := a.Spec.Priority(n)
	return listed
}
