package machine

import (
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// hasBarrier reports whether this node waits for others when it starts. It needs sync_nodes_timeout
// for that (OTP rule A-8).
func (m *Machine) hasBarrier() bool { return m.cfg.Sync.Defined && !m.cfg.Hidden }

// decideSync ends the barrier. It does so at once when all nodes of both lists are up at the same
// time (B-14), and at the timeout when all mandatory ones are. If one of those is missing then,
// this node exits.
func (m *Machine) decideSync() {
	if m.life != lifeSyncing {
		return
	}
	mandatory := m.absent(m.cfg.Sync.Mandatory)
	if len(mandatory)+len(m.absent(m.cfg.Sync.Optional)) == 0 {
		m.goUp()
		return
	}
	if m.cfg.Sync.Timeout == policy.Infinite || !m.passed(m.born.Add(time.Duration(m.cfg.Sync.Timeout))) {
		return
	}
	if len(mandatory) == 0 {
		m.goUp()
		return
	}
	m.exit(exitMandatory, "mandatory nodes down: "+m.describeAbsent(mandatory), "start them, or raise sync_nodes_timeout")
}

// absent lists the nodes of a sync list that are down. This node counts as up, a hidden one as down
// (B-25).
func (m *Machine) absent(list []node.Name) []node.Name {
	var out []node.Name
	for _, n := range list {
		mb := m.memberOf[n]
		if n != m.cfg.Self && (mb == nil || !mb.present() || mb.beat.Hidden) {
			out = append(out, n)
		}
	}
	return out
}

func (m *Machine) describeAbsent(nodes []node.Name) string {
	var parts []string
	for _, n := range nodes {
		if mb := m.memberOf[n]; mb != nil && mb.refused {
			parts = append(parts, fmt.Sprintf("%s (refused: other cookie)", n))
			continue
		}
		parts = append(parts, string(n))
	}
	return strings.Join(parts, ", ")
}

func (m *Machine) goUp() {
	m.life = lifeUp
	m.beats.changed = true
	m.emit(audit.Event{Type: audit.NodeUp, Node: m.cfg.Self})
	for _, c := range m.calls {
		c.at = m.now
	}
	for _, a := range m.apps {
		if a.Start && !a.dropped {
			m.startAsToldAtBoot(a)
		}
	}
	m.markDirty()
}

// startAsToldAtBoot carries out --start.
func (m *Machine) startAsToldAtBoot(a *app) {
	if refusal := m.undefined(a); refusal != nil {
		m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Detail: refusal.Error()})
		return
	}
	m.beginStart(a, a.Type)
	a.lasting, a.atBoot, a.startsIfApplied = true, true, false
	if a.intent != nil {
		a.intent.before.starts = a.starts // this start stays if an earlier command is given up
	}
}
