package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Has an app ended by itself, or does its machine shut down? A shutdown may signal all processes, and the app
// may be gone before its node gets the signal. The exit status doesn't tell. So the owner waits before it
// stops an app in the whole cluster. If the node is told to stop in that time, the app counts as stopped by
// the node, and fails over. Restarts and moves to the next node don't wait.

// shutdownGap is how much later than its app a node may get the signal of a shutdown.
const shutdownGap = 2 * time.Second

// doubt is set in a runEnd that a shutdown may have caused.
type doubt struct {
	until Instant // 0: there is no doubt
	order int64   // the serial of the last order in the record, when the instance ended
}

// doubtAbout returns the wait that begins if the end of a command would stop the app or its node. Otherwise it is zero.
func (m *facts) doubtAbout(a *app, e runEnd) doubt {
	const bySIGTERM = 128 + 15
	kind, usual := e.cause.Kind, e.status == 0 || e.status == bySIGTERM
	switch {
	case kind != status.ExitStatus && kind != status.ExitSignal && kind != status.ExitBackground:
	case e.stopped() || e.followUp != noRestart || e.duringStart && !usual: // an operator waits for the error of a start
	case m.endStops(a, e), a.endsNode(e) && (usual || a.rec != nil && m.hasEndedAnotherNode(a.rec)):
		return doubt{m.now.Add(shutdownGap), m.carriedOut(m.head(a))}
	}
	return doubt{}
}

func (a *app) hasDoubtfulEnd() bool {
	c := a.claim
	return c != nil && c.state == claimFinished && c.end != nil && c.end.doubt.until != 0
}

// awaitsShutdown reports whether the owner must not write the end of the app yet. A start or a stop ends the wait.
func (m *Machine) awaitsShutdown(a *app) bool {
	if !a.hasDoubtfulEnd() || m.head(a).isStopped() || m.head(a).order.starts() {
		return false
	}
	if o := m.runOrder(a); o.Is(policy.OrderStart) && o.Serial > a.claim.end.doubt.order {
		m.disregardEnd(a) // another node may have carried out that start already, and the end would undo it
	}
	return !m.passed(a.claim.end.doubt.until)
}

// disregardEnd treats a doubtful end as if this node had stopped the app. The app stays wanted.
func (m *Machine) disregardEnd(a *app) {
	if a.hasDoubtfulEnd() && m.now < a.claim.end.doubt.until {
		end := *a.claim.end
		end.kind, end.doubt = endStopped, doubt{}
		a.claim.end = &end
	}
}
