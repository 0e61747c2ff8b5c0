package machine

import (
	"fmt"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// This file handles processes that survive SIGKILL. The node reports them, and stops the later members of
// their group. The run has not ended, so the node keeps the app and renews its lease, even during shutdown.

// Stuck says that a process of an instance survives SIGKILL. Exited or StartFailed follows if the
// process ever ends.
type Stuck struct {
	Run InstanceID
	PID int
}

func (in Stuck) apply(m *Machine) {
	a := m.touchRun(in.Run)
	if a == nil || a.run.stuckPID != 0 {
		return
	}
	a.run.stuckPID = in.PID
	m.emitRun(a, a.run, audit.AppStopping, describeStuck(m.cfg.Self, in.PID))
	m.markChanged()
}

func describeStuck(n node.Name, pid int) string {
	return fmt.Sprintf("process %d on %s is stuck: it survives SIGKILL. A disk or a mount may hang. Run there: cat /proc/%d/stack", pid, n, pid)
}

// stuckPID returns the app's stuck process on this node; 0: there is none.
func (a *app) stuckPID() int {
	if a.run == nil {
		return 0
	}
	return a.run.stuckPID
}

// stuckProcess returns a stuck process of the app on any node; 0: there is none.
func (m *facts) stuckProcess(a *app) (where node.Name, pid int) {
	where, pid = m.cfg.Self, a.stuckPID()
	for mb, ab := range m.reporters(a) {
		if pid == 0 {
			where, pid = mb.name, ab.Stuck
		}
	}
	return where, pid
}
