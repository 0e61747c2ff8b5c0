package machine

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file limits the time of a start, and says where an app is ready. The checks themselves run in manager/internal/app/run.

// startMax limits the start of a distributed app that has no StartLimit.
const startMax = 5 * time.Minute

// slowStart is how long the status may show a restart as "running", for an app without checks and without a StartLimit.
// Such a start usually takes no time, and is not worth two heartbeats.
const slowStart = time.Second

func (m *Machine) noteSlowStart(a *app) {
	if r := a.run; r != nil && !r.up && !r.slow && m.passed(r.began.Add(slowStart)) {
		r.slow, m.heartbeat.changed = true, true
	}
}

// startOverdue reports whether the app's instance should be up by now, and is not.
func (m *facts) startOverdue(a *app) bool {
	if a.run == nil || a.run.up || a.run.goneAt != 0 || a.run.stopping() || a.Spec == nil && a.StartLimit == 0 {
		return false
	}
	return m.passed(a.run.began.Add(a.startLimitOf(a.run)))
}

func (a *app) startLimitOf(r *run) time.Duration {
	return max(cmp.Or(a.StartLimit, startMax), r.extendedTo)
}

// Extended says that an instance has asked for more time: its start may take this long in all.
type Extended struct {
	Run   InstanceID
	Limit time.Duration
}

func (in Extended) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil && a.run.state == runActive {
		a.run.extendedTo = in.Limit
	}
}

func (a *app) startTooLong(r *run) string {
	text := fmt.Sprintf("its start was not complete after %v (start_timeout)", a.startLimitOf(r).Round(time.Millisecond))
	if r.condition.Check != "" {
		text += ": " + r.condition.Check
	}
	return text
}

// timedOut returns the runEnd for a start that took too long. Normally the next node tries. But a restart
// that exceeds StartLimit is treated like any other failed restart.
func (a *app) timedOut(r *run, killed runEnd) runEnd {
	e := runEnd{kind: endStartFailed, duringStart: true, followUp: tryNextNode, cause: status.ExitCause{Kind: status.ExitStartTimeout}, reason: a.startTooLong(r)}
	e.unfit = killed.unfit
	if a.StartLimit > 0 && a.claim != nil && a.claim.progress == startCompleted {
		e.followUp = noRestart // decideRestart may still change this to a restart
	}
	return e
}

// Checked says that the condition of an instance has changed. The machine only shows it.
type Checked struct {
	Run       InstanceID
	Condition policy.Condition
}

func (in Checked) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil && a.run.condition != in.Condition {
		if c := in.Condition; c.Services != "" && c.Interrupted && !a.run.condition.Interrupted {
			m.emitRun(a, a.run, audit.ServiceDown, strings.TrimPrefix(c.Check, "down: "))
		}
		m.noteAnnounce(a, in.Condition)
		a.run.condition = in.Condition
		m.markChanged()
	}
}

// noteAnnounce writes one event for each series of failures, even if the app restarts meanwhile.
func (m *Machine) noteAnnounce(a *app, c policy.Condition) {
	if c.Announce == "" { // the instance has not come to that yet
		return
	}
	fails := c.AnnounceError != ""
	if fails && !a.announceFails {
		m.emitRun(a, a.run, audit.AnnounceFailed, c.AnnounceError)
	}
	a.announceFails = fails
}

// readiness returns, for heartbeats, whether this node's instance is not ready, and its health.
// Heartbeats must carry this: the app's record still says "running" during a restart, and a local app has
// no record.
func (a *app) readiness() (unready bool, c policy.Condition) {
	if a.run == nil {
		return false, c
	}
	if c = a.run.condition; a.lacksPass() || a.fitness.WhyUnreachable() != "" {
		c.Ineligible = a.fitness.CheckError()
	}
	return (a.StartLimit > 0 || a.run.slow) && !a.run.up || a.run.goneAt != 0 && !a.run.stopping(), c
}

func (m *facts) readinessOn(a *app, n node.Name) (unready bool, c policy.Condition) {
	if n == m.cfg.Self {
		return a.readiness()
	}
	r := m.reportOf(a, n)
	return r.Unready, r.Condition
}

// readyOn returns the nodes on which the app has completed its start, and works.
func (m *facts) readyOn(a *app) []node.Name {
	if a.Spec == nil {
		return m.localCopiesUp(a)
	}
	n, _ := m.runsUnderNewerRecord(a)
	if n == "" && a.rec != nil && !a.isStopped() && m.liveOwner(a) != "" && m.ownerRuns(a) {
		n = a.rec.Owner.Node
	}
	_, stuck := m.stuckProcess(a)
	if unready, _ := m.readinessOn(a, n); n == "" || unready || stuck != 0 || m.isIdleOn(a, n) {
		return nil
	}
	return []node.Name{n}
}

func (m *facts) localCopiesUp(a *app) []node.Name {
	return m.nodesWhere(a, a.run != nil && a.run.up, func(ab AppHeartbeat) bool { return ab.Running })
}

// ownerRuns reports whether the live owner has an instance that neither starts nor stops.
func (m *facts) ownerRuns(a *app) bool {
	return a.rec.Phase != policy.PhaseStarting && !m.ownerLacksInstance(a) && !m.isStoppingOn(a, a.rec.Owner.Node) && !a.startedAgain()
}

func (m *facts) ownerLacksInstance(a *app) bool {
	if m.owns(a) {
		return a.run == nil
	}
	return m.knownOf(a.rec.Owner.Node).known && a.reportBy(a.rec.Owner.Node).Run == 0
}

// runsUnderNewerRecord returns where heartbeats say that the app runs, if a newer regent wrote its record. The epoch is 0 for this node.
func (m *facts) runsUnderNewerRecord(a *app) (n node.Name, epoch policy.Epoch) {
	if !a.newer {
		return "", 0
	}
	if a.run != nil {
		n = m.cfg.Self
	}
	for mb, ab := range m.reporters(a) {
		if ab.Run != 0 {
			n, epoch = mb.name, ab.Run
		}
	}
	return n, epoch
}
