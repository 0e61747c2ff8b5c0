package machine

import (
	"slices"

	"github.com/regent/regent/policy/status"
)

// Remarked sets or withdraws a remark of this node: see status.Remarks.With. The machine adds the time, and only shows it.
type Remarked status.Remark

func (in Remarked) apply(m *Machine) {
	in.Time = m.cfg.Wall()
	if now := m.remarks.With(status.Remark(in)); !slices.Equal(now, m.remarks) {
		m.remarks = now
		m.markChanged()
	}
}

func (mb *member) remarks() status.Remarks {
	if !mb.isUp() {
		return nil
	}
	return mb.heartbeat.Remarks.Shown()
}
