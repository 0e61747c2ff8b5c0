package machine

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// run is one instance of the app on this node. It exists until all its processes are confirmed
// gone.
type run struct {
	id       RunID
	began    Instant
	nonce    policy.Nonce // of the claim under which it was started
	epoch    policy.Epoch
	claimed  policy.Epoch // of its latest claim: higher than epoch if a lost record was written again
	session  policy.Session
	up       bool
	late     bool // its start took too long
	stopping bool // told to stop
	killed   bool
}

type ended struct {
	stopped  bool // it was told to stop
	failed   bool // its start failed
	normal   bool
	reason   string
	followUp followUp
}

// followUp says what follows the end of an instance.
type followUp int

const (
	noRestart   followUp = iota // under this claim
	restartHere                 // after a pause
	tryNextNode                 // the app crashes again and again, or its start took too long
)

// startOwned starts an app if this node has the right to run it. The latest claim must be
// acknowledged and belong to the current, valid session. Its epoch must be on disk.
func (m *Machine) startOwned(a *app) {
	c := a.claim
	if c == nil || a.run != nil || c.givenUp || !m.session.valid(m.now) || c.session != m.session.id {
		return
	}
	if !a.ownsByClaim(m) || !m.runnable(a) || m.stopReason(a) != "" || a.durable < c.epoch {
		return
	}
	if c.over != nil && a.reasserting() {
		return
	}
	if c.unsure && m.bucket.lost != "" {
		if a.req == nil {
			m.confirm(&a.cellState) // others may have claimed the app since it ended here
		}
		return
	}
	if c.over != nil && (c.over.followUp != restartHere || !m.passed(c.restart)) {
		return
	}
	m.start(a)
}

// reasserting reports whether this node has sent a claim that replaces the current one, and does
// not know the outcome. Meanwhile a running instance goes on, but none is started: the record may
// already have the new epoch.
func (a *app) reasserting() bool {
	return a.req != nil && a.req.op == OpReassert || slices.Contains(a.open, OpReassert)
}

func (m *Machine) start(a *app) {
	c := a.claim
	c.over, c.begun = nil, true
	r := m.newRun(a)
	r.nonce, r.epoch, r.claimed, r.session = c.nonce, c.epoch, c.epoch, c.session
	m.recordRun(a, r, audit.AppStarting, string(c.kind))
	m.do(StartApp{
		Run: r.id, App: a.App, Session: c.session, Epoch: c.epoch, Kind: c.kind, From: c.from,
		Phases: a.Spec.StartPhases,
	})
}

func (m *Machine) newRun(a *app) *run {
	m.runSeq++
	a.run = &run{id: m.runSeq, began: m.now}
	m.runs[m.runSeq] = a
	m.beats.changed = true
	return a.run
}

// supervise stops an instance that has lost its right or its reason to run.
func (m *Machine) supervise(a *app) {
	if a.run == nil {
		return
	}
	c := a.claim
	switch {
	case c == nil || c.nonce != a.run.nonce:
		m.kill(a, "its claim is gone")
	case !a.run.up && !a.run.stopping && m.passed(a.run.began.Add(startMax)):
		a.run.late = true
		m.kill(a, startTooLong)
	case a.rec == nil || a.ownsByClaim(m):
		if why := m.stopReason(a); why != "" {
			m.stop(a, why)
		}
	default:
		m.ownerReplaced(a)
		m.kill(a, "the record names another owner")
		a.claim = nil
	}
}

// startMax is how long a start may take. After that another node tries.
const startMax = 5 * time.Minute

var startTooLong = fmt.Sprintf("its start was not complete after %v", startMax)

// stopReason returns why this node should not run the app; empty: it should.
func (m *Machine) stopReason(a *app) string {
	rec := a.rec
	switch {
	case m.life != lifeUp:
		return "the node stops"
	case rec != nil && rec.Want == policy.WantStopped:
		return "stopped"
	case !a.permitted:
		return "not permitted here"
	case !a.started && a.order != orderStop:
		return "not started here"
	case rec == nil:
		return ""
	case rec.First != policy.FirstNone:
		return "stopped, and started again since"
	case !rec.Next.Empty() && !m.mine(rec.Next) && !m.ended(rec.Next):
		return fmt.Sprintf("%s takes over", rec.Next.Node)
	}
	return ""
}

func (m *Machine) stop(a *app, why string) {
	if a.run.stopping {
		return
	}
	a.run.stopping = true
	m.beats.changed = true
	m.recordRun(a, a.run, audit.AppStopping, why)
	m.do(StopApp{Run: a.run.id})
}

func (m *Machine) kill(a *app, why string) {
	if a.run == nil || a.run.killed {
		return
	}
	if !a.run.stopping {
		m.recordRun(a, a.run, audit.AppStopping, why)
	}
	a.run.stopping, a.run.killed = true, true
	m.beats.changed = true
	m.do(KillApp{Run: a.run.id, Cause: why})
}

func (m *Machine) runStarted(ev Started) {
	a := m.runs[ev.Run]
	if a == nil || a.run.id != ev.Run || a.run.up {
		return
	}
	a.run.up = true
	m.beats.changed = m.beats.changed || a.Spec == nil // only heartbeats tell of local apps
	if a.claim != nil && a.claim.nonce == a.run.nonce {
		a.claim.ran = true
	}
	m.recordRun(a, a.run, audit.AppStarted, "")
	m.markDirty()
}

func (m *Machine) runFailed(ev StartFailed) {
	m.runOver(ev.Run, ended{failed: true, reason: ev.Reason})
}

func (m *Machine) runExited(ev Exited) {
	m.runOver(ev.Run, ended{normal: ev.Normal, reason: ev.Reason})
}

// runOver handles the end of a run. All its processes are gone.
func (m *Machine) runOver(id RunID, e ended) {
	a := m.runs[id]
	if a == nil {
		return
	}
	delete(m.runs, id)
	r := a.run
	a.run = nil
	m.beats.changed = true
	m.markDirty()
	e.stopped = r.stopping
	if e.failed {
		a.crashes.paused += m.now.Sub(r.began) // otherwise starts that fail slowly would never reach the restart limit
	}
	if r.late {
		e = ended{failed: true, followUp: tryNextNode, reason: startTooLong}
	}
	m.recordEnd(a, r, e)
	if a.Spec == nil {
		m.localOver(a, e)
		return
	}
	if c := a.claim; c != nil && c.nonce == r.nonce {
		c.ended, c.unsure = m.now, m.bucket.lost != ""
		m.judgeEnd(a, c, e)
	}
}

func (m *Machine) recordEnd(a *app, r *run, e ended) {
	what := audit.AppExited
	switch {
	case e.stopped:
		what = audit.AppStopped
	case e.failed:
		what = audit.AppStartFailed
	}
	m.recordRun(a, r, what, e.reason)
}

// recordRun emits an event about an instance.
func (m *Machine) recordRun(a *app, r *run, what audit.EventType, why string) {
	h := audit.Event{
		Type: what, App: a.App, Node: m.cfg.Self, Epoch: r.epoch, Detail: why,
		Session: r.session, Claim: r.nonce, Run: uint64(r.id),
	}
	if what == audit.AppStarting && a.claim != nil {
		h.From = a.claim.from
	}
	m.emit(h)
}

// judgeEnd decides what follows the end of a run: a restart here, or no further start under this
// claim.
func (m *Machine) judgeEnd(a *app, c *claim, e ended) {
	switch {
	case e.stopped, !e.failed && e.normal && a.kind != policy.Permanent:
	case e.failed && (e.followUp == tryNextNode || !c.ran):
		m.failedHere(a, e.reason)
	default: // a crash, or a restart that failed
		wait, again := a.crashes.restartIn(m.now, a.Restart)
		switch {
		case again:
			e.followUp = restartHere
			c.restart = m.now.Add(wait)
		case e.failed:
			m.failedHere(a, e.reason)
		case !a.endsNode(e) && a.Spec.OnCrashLoop != policy.CrashStop:
			e.followUp, e.reason = tryNextNode, "crash loop: "+e.reason
			m.failedHere(a, e.reason)
		}
	}
	c.over = &e
}

// crashes counts how often an app ended by itself, for the restart limit.
type crashes struct {
	ends   []Instant     // when; paused is subtracted
	paused time.Duration // all pauses before restarts, and the time of failed starts
}

// backoffDoublings is how often the pause before a restart is doubled at most.
const backoffDoublings = 6

// restartIn counts an end of the app. It returns the pause before the restart, or false if the app
// has ended too often. The pauses don't count as part of Restart.Within: otherwise long ones would
// hide a crash loop.
func (c *crashes) restartIn(now Instant, limit Restart) (time.Duration, bool) {
	now = now.Add(-c.paused)
	c.ends = slices.DeleteFunc(c.ends, func(t Instant) bool { return now.Sub(t) > limit.Within })
	if len(c.ends) >= limit.Max {
		c.ends = nil
		return 0, false
	}
	c.ends = append(c.ends, now)
	wait := limit.Backoff << min(len(c.ends)-1, backoffDoublings)
	c.paused += wait
	return wait, true
}

// endsNode reports whether this end of the app makes its node exit (OTP rules ).
func (a *app) endsNode(e ended) bool {
	return !e.stopped && (a.kind == policy.Permanent || a.kind == policy.Transient && !e.normal)
}
