package machine

import (
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// decideBarrier ends the barrier as soon as all mandatory and optional nodes are up at the same time.
// After the timeout the mandatory nodes are enough. If one of them is still missing, this node exits.
func (m *Machine) decideBarrier() {
	if m.phase != PhaseSyncing {
		return
	}
	sync := m.cfg.Sync
	switch mandatory := m.absent(sync.Mandatory); {
	case len(m.missing()) > 0 && (sync.Timeout == policy.Infinite || !m.passed(m.born.Add(time.Duration(sync.Timeout)))):
	case len(mandatory) == 0:
		m.goUp()
	default:
		m.exit(exitMandatory, "mandatory nodes down: "+strings.Join(m.describeAbsent(mandatory), ", "), "start the missing nodes, or raise sync_nodes_timeout")
	}
}

// missing lists the nodes for which the barrier still waits.
func (m *facts) missing() []node.Name {
	if m.phase != PhaseSyncing {
		return nil
	}
	return append(m.absent(m.cfg.Sync.Mandatory), m.absent(m.cfg.Sync.Optional)...)
}

// absent lists the nodes of a sync list that are down. This node counts as up, a hidden one as down.
func (m *facts) absent(list []node.Name) []node.Name {
	var out []node.Name
	for _, n := range list {
		mb := m.memberOf[n]
		if n != m.cfg.Self && (!mb.isUp() || mb.heartbeat.Hidden) {
			out = append(out, n)
		}
	}
	return out
}

func (in RefusedBy) apply(m *Machine) {
	if in.Node != m.cfg.Self {
		m.member(in.Node).otherCookie = true
		m.markDirty()
	}
}

func (m *facts) describeAbsent(nodes []node.Name) (texts []string) {
	for _, n := range nodes {
		if mb := m.memberOf[n]; mb != nil && mb.otherCookie {
			n += " (refused: other cookie)"
		}
		texts = append(texts, string(n))
	}
	return texts
}

func (m *Machine) goUp() {
	m.phase = PhaseUp
	m.emit(audit.Event{Type: audit.NodeUp, Node: m.cfg.Self})
	for _, c := range m.orderCalls {
		c.at = m.now
	}
	for _, a := range m.apps {
		for _, c := range a.callers {
			c.at = m.now
		}
		if a.Start && !a.dropped {
			m.startAsToldAtBoot(a)
		}
	}
	m.warnOfEarlyStarts()
	m.markChanged()
}
