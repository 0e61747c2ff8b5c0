package sim

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// In some lives the cluster is in an upgrade or a downgrade. Each time a node starts, it may run
// the older version. The older version must not touch app records that the newer one has written.
// In a calm all nodes are upgraded.

// newer marks a record that an older node must leave alone.
const newer policy.Extra = `{"v":2}`

// written returns a write as the node's version sends it.
func (w *World) written(a *agent, write policy.Write) policy.Write {
	if w.Knobs.Mixed && !a.old && write.Cell.App != nil {
		rec := *write.Cell.App
		rec.Extra = newer
		write.Cell.App = &rec
	}
	return write
}

// reads returns a cell as the node's version reads it.
func (a *agent) reads(c policy.Cell) policy.Cell {
	if a.old && c.App != nil && c.App.Extra == newer {
		return policy.Cell{Key: c.Key, Rev: c.Rev, Newer: true}
	}
	return c
}

// understood returns an event with its cells as the node's version reads them.
func (a *agent) understood(ev machine.Input) machine.Input {
	switch e := ev.(type) {
	case machine.ReadDone:
		e.Cell = a.reads(e.Cell)
		return e
	case machine.Viewed:
		e.View.Cells = slices.Clone(e.View.Cells)
		for i, c := range e.View.Cells {
			e.View.Cells[i] = a.reads(c)
		}
		return e
	}
	return ev
}
