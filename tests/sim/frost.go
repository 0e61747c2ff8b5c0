package sim

import (
	"time"

	"github.com/regent/regent/policy/machine"
)

// In some simulations, nodes freeze their apps when the lease runs out. Such an instance is "on ice" here, because
// "frozen" means that a whole host stands still.

type iceState uint8

const (
	notOnIce iceState = iota
	icing             // it was told to freeze, and is still inside a system call
	onIce
)

// drawFreezes gives most apps a freeze that the faults often outlast, in half of the simulations.
func (k *Knobs) drawFreezes(c chance) {
	if !c.happens(0.5) {
		return
	}
	for i := range k.Apps {
		if c.happens(0.85) {
			k.Apps[i].Freeze = c.scale(time.Second, 6*k.leaseMax())
		}
	}
	for i := range k.Leases {
		k.Leases[i].FarPulses = k.Voters == 0
	}
}

func (k *Knobs) freezeMax() (longest time.Duration) {
	for _, app := range k.Apps {
		longest = max(longest, app.Freeze)
	}
	return longest
}

func (w *World) freezeApp(a *simNode, id machine.InstanceID) {
	r := w.runOf(a, id)
	if r == nil || r.killed {
		return
	}
	r.ice, r.icings = icing, r.icings+1
	d, icings := w.frosts.upTo(a.lease.Kill/10), r.icings
	if w.round.faults && w.frosts.happens(0.2) {
		d = w.frosts.scale(time.Millisecond, 2*a.lease.TTL)
	}
	w.after(d, func() {
		if r.gone || r.killed || r.icings != icings || r.ice != icing {
			return
		}
		r.ice = onIce
		w.Stats.Iced++
		w.check.Iced(r.pid, r.run)
		if r.orphan {
			return
		}
		w.tell(a, w.frosts.upTo(2*time.Millisecond), machine.Frozen{Run: id})
		if w.round.faults && w.frosts.happens(0.05) { // somebody thaws the cgroup, so the instance is killed
			w.plan(r, w.frosts.upTo(r.knobs.Freeze), endKilled)
		}
	})
}

// watchFrozen reports a cut at any moment, even after the thaw. No rule of safety may rest on that report.
func (w *World) watchFrozen(a *simNode, id machine.InstanceID) {
	r := w.runOf(a, id)
	if r == nil || !w.round.faults || !w.frosts.happens(0.25) {
		return
	}
	w.after(w.frosts.upTo(r.knobs.Freeze), func() {
		if !r.gone && !r.orphan {
			w.tell(a, 0, machine.CutOff{Run: id})
		}
	})
}

func (w *World) thawApp(a *simNode, id machine.InstanceID) {
	r := w.runOf(a, id)
	if r == nil || r.killed {
		return
	}
	if r.ice != onIce {
		w.check.Fail("I10", "%s thaws run %d before it is frozen", a.name, id)
	}
	if a.killDeadline > a.m.Fence().Add(a.lease.Late) {
		w.check.Fail("I10", "%s thaws run %d, but nothing would kill the node at its deadline", a.name, id)
	}
	if r.ice = notOnIce; r.end == endKilled {
		r.gen, r.end = r.gen+1, endUp
	}
	w.Stats.Thawed++
	w.check.Melted(r.pid, r.run)
}

// pauseNetworkNowAndThen cuts all nodes off from the store and from each other. They return one by one.
func (w *World) pauseNetworkNowAndThen(number int, every time.Duration) {
	w.after(w.frosts.mean(every), func() {
		if w.round.number != number || !w.round.faults {
			return
		}
		d := w.frosts.upTo(w.Knobs.leaseMax() + w.Knobs.freezeMax())
		if w.Stats.Faults++; w.trace.on {
			w.trace.line(w, "", "FAULT", "pause of the network for %v", d)
		}
		for _, a := range w.nodes {
			w.connect(a, false)
			w.after(d+w.frosts.scale(time.Millisecond, w.Knobs.leaseMax()), func() { w.connect(a, true) })
		}
		w.pauseNetworkNowAndThen(number, every)
	})
}

func (w *World) connect(a *simNode, up bool) {
	w.cutStore(a, !up, !up, !up)
	for i := range a.cut {
		a.cut[i] = !up
	}
}
