package sim

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// In some simulations the cluster is in an upgrade or a downgrade. Each time a node starts, it may run
// the older version. The older version must not touch app records that the newer one has written. When
// the faults end, all nodes are upgraded.

// newer marks a record that an older node must leave alone.
const newer policy.Extra = `{"v":2}`

// written returns a write as the node's version sends it.
func (w *World) written(a *simNode, write policy.Write) policy.Write {
	if w.Knobs.Mixed && !a.old && write.Record.App != nil {
		rec := *write.Record.App
		rec.Extra = newer
		write.Record.App = &rec
	}
	return write
}

// reads returns a record as the node's version reads it.
func (a *simNode) reads(c policy.Record) policy.Record {
	if a.old && c.App != nil && c.App.Extra == newer {
		return policy.Record{Key: c.Key, Rev: c.Rev, Newer: true}
	}
	return c
}

// understood returns an event with its records as the node's version reads them.
func (a *simNode) understood(ev machine.Input) machine.Input {
	switch e := ev.(type) {
	case machine.ReadDone:
		e.Record = a.reads(e.Record)
		return e
	case machine.Viewed:
		e.View.Records = slices.Clone(e.View.Records)
		for i, c := range e.View.Records {
			e.View.Records[i] = a.reads(c)
		}
		return e
	}
	return ev
}
