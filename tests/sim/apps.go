package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/sim/checkers"
)

// run is one instance of an app: all its processes, from the order to start them until they are
// gone.
type run struct {
	id          uint64
	node        *simNode
	pid         checkers.PID
	run         machine.InstanceID
	app         policy.App
	session     policy.Session
	epoch       policy.Epoch
	knobs       *AppKnobs
	givenUp     appdata.Parting
	idle        bool // it runs no program; see apart.go
	wrongData   bool // the start has refused the directory
	up          bool
	killed      bool
	stuck       bool // a process has survived the SIGKILL of a health check
	cleanup     cleanupStep
	ice         iceState
	icings      int // how often it was told to freeze
	gone        bool
	waiting     bool // the instance has not executed its command yet, because no warden watches it
	hasChildren bool // the instance has child processes that survive the node process
	orphan      bool // its node process has died, so nobody gets reports about the instance
	// abandoned is set when no process is left that could kill the instance in time.
	abandoned bool
	gen       uint64 // incremented by World.plan, which cancels the event that was scheduled before
	end       end    // what happens to the instance next
	goneAt    Time   // when the scheduled event happens
}

type end uint8

const (
	endUp      end = iota // not an end: the start has succeeded
	endFailed             // the start has failed
	endCrashed            // the app crashed
	endExited             // the app exited with code 0
	endStopped            // the node stopped the app
	endKilled
)

func (w *World) startApp(a *simNode, act machine.StartApp) {
	i := slices.IndexFunc(w.Knobs.Specs, func(s *policy.Spec) bool { return s.App == act.App })
	if a.unclean[act.App] != "" {
		w.check.Fail("cleanup", "%s starts %s, although its cleanup has failed there", a.name, act.App)
	}
	w.checkStop(a, act.App)
	w.checkRehearsalStart(a, act.App)
	if act.Awaits == "" { // otherwise a job holds its runs
		w.checkEligibleStart(a, act.App)
	}
	w.countStart(act)
	w.mix(uint64(act.Epoch))
	w.runID++
	r := &run{id: w.runID, node: a, pid: a.pid, run: act.Run, app: act.App, session: act.Session, epoch: act.Epoch, givenUp: act.GivenUp, knobs: &switcherKnobs}
	if i >= 0 {
		r.knobs = &w.Knobs.Apps[i]
	} else {
		w.switcherStarts(r)
	}
	if r.idle = act.Idle; r.idle {
		r.knobs = idleKnobs(r.knobs)
		w.Stats.IdleStarts++
	}
	w.checkHalt(r)
	if act.HoldCleanup && a.lease.Cleanup > 0 {
		r.cleanup = cleanupHeld
	}
	w.checkTurn(r, true)
	w.runs[r.id] = r
	a.runs = append(a.runs, r)
	a.left++
	w.processes[a.pid].runs++
	if !r.local() && w.check.Starting(a.pid, act.Run, act.App, act.Session, act.Epoch) {
		w.Stats.Restarts++
	}
	r.waiting = true
	w.admit(r)
}

// exec lets the instance execute its command.
func (w *World) exec(r *run) {
	if !r.waiting || r.gone || r.orphan || r.gen > 0 { // gen > 0: the node stopped the instance before it began
		return
	}
	if !w.takeData(r) {
		return
	}
	r.waiting = false
	r.hasChildren = w.apps.happens(r.knobs.Children)
	d := w.apps.upTo(min(r.knobs.StartMax, w.round.startMax))
	if w.round.faults && w.apps.happens(r.knobs.FailStart) {
		if r.id%2 == 0 && r.knobs != &switcherKnobs && !r.idle { // the instance never becomes ready
			d = time.Hour
			w.tell(r.node, 0, machine.Checked{Run: r.run, Condition: policy.Condition{Check: "not ready"}})
		}
		w.plan(r, d, endFailed)
		return
	}
	w.plan(r, d, endUp)
}

func (w *World) countStart(act machine.StartApp) {
	w.Stats.Starts++
	w.startsOf[act.App]++
	switch act.StartType {
	case policy.StartFailover:
		w.Stats.Failovers++
	case policy.StartTakeover:
		w.Stats.Takeovers++
	}
}

// plan schedules the outcome e for an instance after d, and cancels the outcome scheduled before.
func (w *World) plan(r *run, d time.Duration, e end) {
	r.gen++
	r.end, r.goneAt = e, w.now+d
	w.schedule(event{at: r.goneAt, kind: kindRun, node: nobody, a: r.id, b: r.gen})
}

func (w *World) runHappens(id, gen uint64) {
	r := w.runs[id]
	if r == nil || r.gen != gen {
		return
	}
	if h := r.node.host; h.frozen && r.orphan {
		h.after = append(h.after, func() { // the kernel kills the instance before it executes again
			if !r.gone && r.gen == gen {
				w.runGone(r)
			}
		})
		return
	}
	if a := r.node; a.frozen && !a.paused && !r.orphan {
		a.backlog = append(a.backlog, event{kind: kindRun, node: a.index, pid: a.pid, a: id, b: gen})
		return
	}
	if r.end == endUp {
		w.runUp(r)
		return
	}
	if !w.getsStuck(r) && !w.holdsCleanup(r) {
		w.runGone(r)
	}
}

// getsStuck turns some crashes into the kill of a health check, which one process survives for a while.
func (w *World) getsStuck(r *run) bool {
	if r.end != endCrashed || r.stuck || r.cleanup == cleanupDue || r.id%4 != 0 || !w.round.faults {
		return false
	}
	r.stuck = true
	w.tell(r.node, 0, machine.Stuck{Run: r.run, PID: int(r.id)})
	w.plan(r, w.apps.upTo(2*time.Second), endCrashed)
	return true
}

func (w *World) runUp(r *run) {
	r.up = true
	w.writeData(r)
	w.lookForState(r)
	w.check.Up(r.pid, r.run)
	if mean := r.knobs.CrashMean; mean > 0 && w.round.faults {
		w.plan(r, w.apps.mean(mean), pick(w.apps, endCrashed, endCrashed, endExited))
	}
	if r.app == w.broken && !r.idle {
		w.plan(r, w.needs.upTo(100*time.Millisecond), endCrashed)
	}
	w.tell(r.node, 0, machine.Started{Run: r.run, Freezable: r.id%16 != 0 || r.idle})
}

// runGone handles the end of an instance's last process. If the instance was frozen and never executed
// again, it is treated as having ended when it froze.
func (w *World) runGone(r *run) {
	a := r.node
	at := w.processes[r.pid].host.counted(w.now)
	if a.frozen && !a.paused && r.pid == a.pid {
		at = a.frozenAt
	} else if a.host.frozen {
		at = a.host.frozenAt
	}
	w.check.Gone(r.pid, r.run, at)
	r.gone = true
	r.gen++
	delete(w.runs, r.id)
	a.left--
	w.processes[r.pid].runs--
	a.runs = slices.DeleteFunc(a.runs, func(o *run) bool { return o == r })
	if w.trace.on {
		w.trace.line(w, a.name, "GONE", "pid %d run %d", r.pid, r.run)
	}
	if r.orphan || r.pid != a.pid {
		return
	}
	w.releaseData(r)
	w.findState(r)
	wd := a.warden
	w.tellWarden(wd, func() { wd.proof.Remove(r.id) })
	if !r.local() && !r.idle && w.cleanupFails(a, r.app) {
		w.tell(a, 0, machine.CleanupFailed{Run: r.run, Error: a.unclean[r.app]})
		w.noteBlock(r)
	}
	w.tell(a, w.apps.upTo(5*time.Millisecond), w.exitInput(r))
}

func (w *World) exitInput(r *run) machine.Input {
	switch {
	case r.wrongData:
		return machine.StartFailed{Run: r.run, Reason: "wrong data", WrongData: true}
	case r.up && r.end == endExited:
		return machine.Exited{Run: r.run, Normal: true, Reason: "exit 0", Cause: r.exitCause()}
	case r.up && r.end == endStopped:
		return machine.Exited{Run: r.run, Normal: true}
	case r.up:
		if r.end == endCrashed {
			w.Stats.Crashed++
		}
		return machine.Exited{Run: r.run, Reason: "exit 1", Cause: r.exitCause()}
	}
	w.Stats.StartFails++
	return machine.StartFailed{Run: r.run, Reason: "no", NeverReady: r.id%3 == 0, Status: int(r.id % 5), WrongData: w.Knobs.Data && !r.local() && r.id%3 == 1}
}

// exitCause makes every second instance a command, whose end may come from a shutdown.
func (r *run) exitCause() (cause status.ExitCause) {
	if r.id%2 == 0 {
		cause.Kind = status.ExitStatus
	}
	return cause
}

func (w *World) runOf(a *simNode, id machine.InstanceID) *run {
	for _, r := range a.runs {
		if r.run == id && r.pid == a.pid {
			return r
		}
	}
	return nil
}

// stopApp asks an instance to stop. An instance that ignores the request is killed after the stop
// timeout.
func (w *World) stopApp(a *simNode, id machine.InstanceID) {
	r := w.runOf(a, id)
	if r == nil || r.killed {
		return
	}
	w.checkTurn(r, false)
	if r.cleanup == cleanupDue {
		w.plan(r, w.killTime(r), r.end)
		return
	}
	d := w.apps.upTo(min(r.knobs.StopMax, w.round.stopMax))
	if w.round.faults && w.apps.happens(r.knobs.Stubborn) {
		d = r.knobs.StopMax + w.killTime(r)
		if r.id%2 == 0 { // the instance was killed earlier, but hangs for a while
			w.tell(a, d/2, machine.Stuck{Run: id, PID: int(r.id)})
		} else if !r.up { // an app in Go hangs in its start, so its node ends itself
			w.tell(a, d/4, machine.Hangs{App: r.app})
			w.after(d/4, func() {
				if a.pid == r.pid && w.round.faults {
					w.shutdown(a)
				}
			})
		}
	}
	w.plan(r, d, endStopped)
}

func (w *World) killApp(a *simNode, id machine.InstanceID) {
	r := w.runOf(a, id)
	if r == nil || r.killed {
		return
	}
	r.killed = true
	w.plan(r, min(w.killTime(r), r.left(w.now)), endKilled)
	if a.lease.Cleanup > 0 && r.ice == notOnIce && !r.idle {
		w.tell(a, a.lease.Kill/4, machine.CleanupBegun{Run: id})
		w.tell(a, a.lease.Kill/2, machine.CleanupDetached{Run: id})
	}
}

// left returns the time until a stopping instance is gone.
func (r *run) left(now Time) time.Duration {
	if r.end == endUp || r.goneAt <= now {
		return time.Hour
	}
	return r.goneAt - now
}

// killTime is how long a SIGKILL and the cleanup take: at most Lease.Kill + Lease.Cleanup on every clock.
// An instance that freezes has no cleanup, and only has to leave its system calls.
func (w *World) killTime(r *run) time.Duration {
	if r.ice != notOnIce {
		return w.apps.upTo(r.node.lease.Kill / 5)
	}
	return w.apps.upTo((r.node.lease.Kill + r.node.lease.Cleanup) * (million - 2*DriftPPM) / million)
}

// orphaned handles an instance whose node process is gone. The kernel kills the instance's main process.
// The warden, or a node on the same host, must kill the other processes.
func (w *World) orphaned(r *run) {
	r.orphan = true
	switch {
	case r.killed || !r.hasChildren:
		r.killed = true
		w.plan(r, min(w.killTime(r), r.left(w.now)), endKilled)
	default:
		w.Stats.SurvivingChildren++
		r.gen++
		r.end = endUp
		if wd := r.node.warden; wd == nil || wd.stopped || !r.node.wardenUp {
			w.abandon(r)
		}
	}
}
