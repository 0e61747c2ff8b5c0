package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// With "regent forget", an operator says that a node is gone for good. The status no longer lists the node,
// and nobody waits for its local apps. Its session record stays, because it proves that the session has ended.

// lastRun returns the ID of the node's last session, or else of its last process. It is empty if the node never ran.
func (mb *member) lastRun() string {
	if rec := mb.value.Node; rec != nil && rec.Session != "" {
		return string(rec.Session)
	}
	return string(mb.process)
}

func (m *facts) isForgotten(mb *member) bool {
	o := orderAbout(m, policy.KeyForget, mb.name)
	return o != nil && o.Run == mb.lastRun() && !mb.isUp() && mb.liveSession() == nil
}

func (m *facts) refuseForget(n node.Name, voters []node.Name) *Refusal {
	switch mb := m.memberOf[n]; {
	case n == m.cfg.Self || mb.isUp():
		return refuse(RefuseNodeInUse, "%s is up. Stop that node first", n)
	case slices.Contains(voters, n):
		return refuse(RefuseNodeInUse, "%s is a voter. Replace it first. See: regent voters --help", n)
	case mb != nil && (mb.liveSession() != nil || mb.newer):
		return refuse(RefuseNodeInUse, "%s is silent, but its lease has not ended. Try again in a few seconds", n)
	}
	return nil
}
