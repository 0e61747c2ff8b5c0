package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// diskID returns the node's name as a witness.
func (a *simNode) diskID() policy.DiskID {
	return policy.DiskID(fmt.Sprintf("disk%d.%d", a.index+1, a.disks))
}

// sendPulse sends a pulse or an answer. Like a heartbeat, it may be lost, late or duplicated.
func (w *World) sendPulse(a *simNode, act machine.SendPulse) {
	if act.Pulse.Witness == "" && act.Pulse.Session != "" {
		w.check.Pulsed(a.pid, act.Pulse)
	}
	for _, to := range w.all {
		if to.pid == 0 || !slices.Contains(act.To, to.name) || a.cut[to.index] || w.pulses.happens(w.round.heartbeatLoss/2) {
			continue
		}
		for again := true; again; again = w.pulses.happens(w.round.heartbeatTwice) {
			d := w.pulses.upTo(2 * time.Millisecond)
			if w.pulses.happens(0.2) {
				d += w.pulses.upTo(w.round.heartbeatLate)
			}
			w.tell(to, d, machine.Pulsed{Pulse: act.Pulse})
		}
	}
}

// strikeStall stops the store for all nodes, or cuts one node off from it. The nodes still hear one another, so
// they live on pulses. Often another fault strikes meanwhile.
func (w *World) strikeStall(a *simNode) {
	d := w.faulty.upTo(2*w.Knobs.leaseMax() + a.lease.Grace)
	switch {
	case w.round.every[faultBucket] > 0 && w.faulty.happens(0.1):
		w.loseBucketApart(a)
		return
	case w.faulty.happens(0.4):
		w.round.outage = max(w.round.outage, w.now+d)
	default:
		w.cutStore(a, w.faulty.happens(0.7), true, true)
		w.after(d, func() { w.joinStore(a) })
	}
	number, next := w.round.number, pick(w.faulty, faultPair, faultSplit, faultCrash, faultCutOff, faultBucket, faultRollback, faultTwin)
	w.after(w.faulty.upTo(d), func() {
		if w.round.number == number && w.round.every[next] > 0 {
			w.strike(next)
		}
	})
}

// loseBucketApart cuts a node off, until the others no longer name it as a witness. Then only that node sees a new bucket.
func (w *World) loseBucketApart(a *simNode) {
	for _, o := range w.nodes {
		a.cut[o.index], o.cut[a.index] = true, true
	}
	number := w.round.number
	w.after(2*w.Knobs.leaseMax(), func() {
		if w.round.number != number {
			return
		}
		for _, o := range w.nodes {
			w.cutStore(o, o != a, o != a, o != a)
		}
		w.strikeBucket()
		w.after(2*w.Knobs.leaseMax()+a.lease.Grace, w.healNet)
	})
}

// mayLackWitness reports whether the nodes of a calm may have to wait for Lease.Grace. That is so if some nodes stay
// down, or if no witness of a session has its disk any more.
func (w *World) mayLackWitness(down []node.Name) bool {
	return len(down) > 0 || slices.ContainsFunc(w.store.keys, func(r *register) bool {
		rec := r.asOf(w.now).Node
		return rec != nil && !rec.State.Over() && rec.Witnesses != "" && !slices.ContainsFunc(w.nodes, func(a *simNode) bool {
			return rec.HasWitness(a.diskID()) && a.name != w.Knobs.BadDisk
		})
	})
}

// makeTwin makes a node with the name of the first one, on a host of its own. It starts no app.
func (w *World) makeTwin() *simNode {
	first := w.nodes[0]
	return &simNode{
		index: len(w.nodes), name: first.name, lease: first.lease, host: &host{clock: clock{offset: time.Hour}},
		isTwin: true, held: true, cut: make([]bool, len(first.cut)),
	}
}

// strikeTwin boots the twin. Each other node hears the twin, or the real node, or both.
func (w *World) strikeTwin() {
	first, twin := w.nodes[0], w.all[len(w.nodes)]
	w.Stats.Twins++
	for _, o := range w.all {
		if unheard := pick(w.faulty, first, twin, nil); unheard != nil && unheard != o {
			o.cut[unheard.index], unheard.cut[o.index] = true, true
		}
	}
	if w.faulty.happens(0.5) { // the real node lives on pulses
		w.cutStore(first, true, true, true)
	}
	twin.held = false
	w.boot(twin)
	w.healLater(func() { w.healNet(); w.endTwin() })
}

func (w *World) endTwin() { w.fall(w.all[len(w.nodes)]) }
