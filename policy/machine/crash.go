package machine

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// decideRestart decides what follows the end of a run: a restart here, or no further start under this
// claim.
func (m *Machine) decideRestart(a *app, c *claim, e *runEnd) {
	c.state, c.end = claimFinished, e
	switch {
	case e.reruns, e.afterThaw && !e.stopped() && !e.couldNotStart(): // it would run again after a kill too, whatever its type and its limit
		e.followUp = restartHere
		c.state, c.restart = claimRestarting, m.now
	case e.stopped(), !a.isCrash(*e):
	case e.couldNotStart() && (e.followUp == tryNextNode || c.progress != startCompleted):
		m.giveUpHere(a, *e)
	default: // a crash, or a restart that failed
		if at := m.countCrash(a, e); e.followUp == restartHere {
			c.state, c.restart = claimRestarting, at
		}
	}
}

// countCrash counts a crash against the restart limit, and sets e.followUp. It returns when to restart
// the app on this node, or 0 if the limit is exceeded.
func (m *Machine) countCrash(a *app, e *runEnd) Instant {
	limit := a.Restart
	if a.crashes.GivesUp(m.now, limit, e.cause.Kind, func() bool { return a.onCrashLoop() == policy.CrashNextNode && m.hasNextNode(a) }) {
		limit.Max = 0
	} else if e.cause.CrashLoop { // a service of a Compose project has used up the restarts inside the instance
		limit.Max = 0
	}
	switch at, ok := a.crashes.Count(m.now, limit, m.jitter(a)); {
	case ok:
		e.followUp = restartHere
		return at
	case e.couldNotStart():
		m.giveUpHere(a, *e)
	case a.onCrashLoop() == policy.CrashNextNode:
		e.followUp, e.cause.CrashLoop = tryNextNode, true
		m.giveUpHere(a, *e)
	case a.Restart.Max > 0:
		e.cause.CrashLoop = true
	}
	return 0
}

// giveUpHere lets the next node try, unless the rest of the app's group should stay here.
func (m *Machine) giveUpHere(a *app, e runEnd) {
	if !m.staysAfterFailure(a, e) {
		m.failedHere(a, e.failure(m.now))
	}
}

// hasNextNode reports whether another node would start the app at once if this node released it.
func (m *facts) hasNextNode(a *app) bool {
	head := m.head(a)
	takes := func(n node.Name) bool {
		return n != m.cfg.Self && m.isAble(head, n, status.StandingFailed) && (!m.failedOn(head, n) || m.retryIsDue(head, n))
	}
	return head.Spec != nil && !m.follows(head) && m.pauseOf(head) == nil && slices.ContainsFunc(head.Spec.Nodes(), takes)
}

// jitter returns a function that lengthens a pause randomly, so that apps that crash together don't restart together.
func (m *Machine) jitter(a *app) func(time.Duration) time.Duration {
	return func(pause time.Duration) time.Duration {
		if a.Restart.Jitter == 0 {
			return pause
		}
		share := float64(sha256.Sum256([]byte(m.cfg.NewID()))[0]) / 255
		return pause + time.Duration(share*a.Restart.Jitter*float64(pause))
	}
}

// isCrash reports whether the end of a run is a crash. For a permanent app, even a normal exit is one,
// unless the app reruns.
func (a *app) isCrash(e runEnd) bool {
	return !e.stopped() && !e.reruns && (!e.normal() || a.restartType == policy.Permanent)
}

// restartsAlways reports whether "restart: always" holds. A start command may have given the app another type.
func (a *app) restartsAlways() bool { return a.Restart.Always && a.restartType == policy.Permanent }

// reruns notes an end without an error, and reports whether the app starts again at once. An app that was never ready has crashed.
func (m *Machine) reruns(a *app, r *run, e runEnd) bool {
	if !e.normal() || e.duringStart || !a.restartsAlways() {
		return false
	}
	return a.crashes.Finished(a.Restart, e.exit(r, m.now, m.cfg.Wall()))
}

// onCrashLoop returns what follows a crash loop. An explicit setting overrides the app's restart type.
func (a *app) onCrashLoop() policy.CrashLoop {
	setting, given := a.OnCrashLoop, a.CrashLoopGiven
	if a.Spec != nil {
		setting, given = a.Spec.OnCrashLoop, given || a.Spec.CrashLoopChanged()
	}
	switch {
	case a.isListedAsFollower(): // it must not end the node of its service
		return policy.CrashNextNode
	case !given && (a.restartType == policy.Permanent || a.restartType == policy.Transient):
		return policy.CrashEndNode
	case a.Spec != nil && setting != policy.CrashStop && setting != policy.CrashEndNode:
		return policy.CrashNextNode // also for unknown values from a newer version
	}
	return setting
}

// hasErlangDefaults reports whether only the app's restart type decides what follows a crash, as in Erlang.
func (a *app) hasErlangDefaults() bool {
	return a.Restart.Max == 0 && !a.CrashLoopGiven && a.onCrashLoop() != policy.CrashNextNode
}

// endsNode reports whether this end of the app makes its node exit, unless a restart follows.
func (a *app) endsNode(e runEnd) bool {
	if e.of != nil {
		a = e.of
	}
	return a.isCrash(e) && !e.wrongData && !e.onTrial && a.onCrashLoop() == policy.CrashEndNode
}

// exitNode stops this node because the app has ended.
func (m *Machine) exitNode(a *app, reason string) {
	who := string(a.restartType) + " app " + string(a.App)
	if a.restartType == policy.Temporary {
		who = "on_crash_loop is end_node, and app " + string(a.App)
	}
	m.beginClose(exitApp, who+" terminated: "+reason)
}

// exit describes the end of an instance for the status.
func (e runEnd) exit(r *run, now Instant, wall policy.Time) status.Exit {
	x := status.Exit{Time: wall, Epoch: r.claimed, RanMS: cmp.Or(r.goneAt, now).Sub(r.began).Milliseconds(), Status: e.status, Reason: e.text(), Cause: e.cause}
	x.FailedStart = e.couldNotStart()
	if e.status == 0 && !e.normal() {
		x.Status = -1
	}
	return x
}

// allFailed reports whether the app has failed on every node where it is started.
func (m *facts) allFailed(a *app) bool {
	return !slices.ContainsFunc(m.startedOn(a), func(n node.Name) bool {
		return !m.failedOn(a, n) || n != m.cfg.Self && a.startedAgain()
	})
}
