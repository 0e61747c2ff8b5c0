package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Remarked reports a trouble of this node's machine. Without a text, it withdraws the one of that kind and app.
type Remarked trouble.Trouble

func (in Remarked) apply(m *Machine) {
	remark := status.RemarkOf(trouble.Trouble(in), m.cfg.Wall())
	if now := m.remarks.With(remark); !slices.Equal(now, m.remarks) {
		m.remarks = now
		m.markChanged()
		m.touchNode(m.self)
	}
}

// earlierCopy returns a node that still stops a unit of the app's group, which ran before it became an app. Like a local copy,
// that unit has no lease, and no other copy may start beside it. It outlives its node, too. So do stray containers.
func (m *facts) earlierCopy(a *app) node.Name {
	stops := func(r status.Remark) bool {
		return (isAdopting(r) || r.Kind == trouble.Stray) && m.isAboutGroup(r, a)
	}
	if slices.ContainsFunc(m.remarks, stops) {
		return m.cfg.Self
	}
	for _, mb := range m.members {
		if slices.ContainsFunc(mb.heartbeat.Remarks, stops) && !m.isForgotten(mb) {
			return mb.name
		}
	}
	return ""
}

// heldByRemark reports whether an earlier copy or a foreign mount forbids a claim.
func (m *facts) heldByRemark(a *app) bool {
	on, _ := m.foreignMount(a)
	return on != "" || m.earlierCopy(a) != ""
}

// foreignMount returns a node on which somebody else has mounted a disk of the app's group, and its remark. The node
// must be up: a mount ends with its machine, and a lost machine must not block the failover.
func (m *facts) foreignMount(a *app) (_ node.Name, text string) {
	return m.foreignMountOf(func(r status.Remark) bool { return m.isAboutGroup(r, a) })
}

// mountBar returns why the app must not mount its disks now, or "". A restart and a job's run mount them without a new claim.
// The disks of other members don't count: they are mounted already, or their own start waits.
func (m *facts) mountBar(a *app) string {
	if on, text := m.foreignMountOf(func(r status.Remark) bool { return r.App == a.App }); on != "" {
		return fmt.Sprintf("on %s, %s", on, text)
	}
	return ""
}

// followsMountBar reports whether the owner may have to act, because a foreign mount has come or gone.
func (m *facts) followsMountBar(a *app) bool {
	return a.claim != nil && (a.run == nil || a.run.job.schedule.IsSet() && a.run.job.bar != m.mountBar(a))
}

func (m *facts) foreignMountOf(fits func(status.Remark) bool) (_ node.Name, text string) {
	isForeign := func(r status.Remark) bool { return r.Kind == trouble.ForeignMount && fits(r) }
	if i := slices.IndexFunc(m.remarks, isForeign); i >= 0 {
		return m.cfg.Self, m.remarks[i].Text
	}
	for _, mb := range m.members {
		counts := func(r status.Remark) bool { return isForeign(r) && !m.seesOnlyOtherDisks(mb.name, r.App) }
		if i := slices.IndexFunc(mb.heartbeat.Remarks, counts); i >= 0 && mb.isUp() {
			return mb.name, mb.heartbeat.Remarks[i].Text
		}
	}
	return "", ""
}

func (m *facts) isAboutGroup(r status.Remark, a *app) bool {
	return r.App == a.App || slices.ContainsFunc(m.group(a), func(b *app) bool { return b.App == r.App })
}

func isAdopting(r status.Remark) bool { return r.Kind == trouble.Adopting }

func (mb *member) remarks() status.Remarks {
	if !mb.isUp() {
		return nil
	}
	return mb.heartbeat.Remarks.Shown()
}
