package sim

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// In some simulations the cluster is in an upgrade or a downgrade. Each time a node starts, it may run
// the older version. The older version must not touch app records that the newer one has written. When
// the faults end, all nodes are upgraded.

// newer marks a record that an older node must leave alone.
const newer policy.Extra = `{"v":2}`

// standsBack is an obstacle only for the older version.
const standsBack status.Standing = "other_settings"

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
	case machine.Heard:
		if e.Heartbeat.Direct {
			return machine.Tick{}
		}
		return machine.Heard{Heartbeat: withoutEditions(e.Heartbeat)}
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

// withoutEditions returns a heartbeat as the older version sends and reads it. That version knows only full and brief ones.
func withoutEditions(b machine.Heartbeat) machine.Heartbeat {
	if b.Edition = 0; b.Full {
		b.Apps = slices.Clone(b.Apps)
		for i := range b.Apps {
			b.Apps[i].Frozen, b.Apps[i].Survival, b.Apps[i].Rehearses = false, status.Survival{}, false
			b.Apps[i].Differs, b.Apps[i].Rechecks = false, false
			if b.Apps[i].Unable == standsBack {
				b.Apps[i].Unable = "unknown"
			}
		}
		return b
	}
	return machine.Heartbeat{Node: b.Node, Process: b.Process, Session: b.Session, N: b.N, Phase: b.Phase, Hidden: b.Hidden}
}
