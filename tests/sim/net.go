package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// sendBeat sends a heartbeat to all other nodes. It may be lost, late or doubled.
func (w *World) sendBeat(a *agent, b machine.Heartbeat) {
	b.Heard = asSent(b.Heard)
	if b.Full {
		a.beat = b
		w.checkAdopted(a)
	} else {
		a.beat.Phase, a.beat.Session = b.Phase, b.Session
	}
	if w.net.happens(w.round.corruptHeartbeats) {
		b.Apps = corrupted(b.Apps)
	}
	b.N *= 2 // leaves a free number for beatsSplit
	if w.beatsAre == beatsMerged && !b.Full {
		b = a.merged(b)
	}
	var ev machine.Input = machine.Heard{Heartbeat: b}
	for _, to := range w.agents {
		if to == a || to.life == 0 || a.cut[to.index] || w.net.happens(w.round.beatLoss) {
			continue
		}
		w.carry(a, to, ev)
		if w.beatsAre == beatsTwice {
			w.carry(a, to, ev)
		}
		if w.net.happens(w.round.beatTwice) {
			w.carry(a, to, ev)
		}
	}
}

// corrupted returns the apps of a heartbeat with impossible epochs.
func corrupted(apps []machine.AppHeartbeat) []machine.AppHeartbeat {
	apps = slices.Clone(apps)
	for i := range apps {
		apps[i].Epoch = policy.EpochMax - 1
		if apps[i].Run != 0 {
			apps[i].Run = apps[i].Epoch
		}
	}
	return apps
}

// asSent restores the original sequence numbers in the echoes of heartbeats.
func asSent(heard []machine.Echo) []machine.Echo {
	heard = slices.Clone(heard)
	for i := range heard {
		heard[i].N = (heard[i].N + 1) / 2
	}
	return heard
}

// merged makes a brief heartbeat a full one. The rest is copied from the latest full one.
func (a *agent) merged(b machine.Heartbeat) machine.Heartbeat {
	if a.beat.N == 0 {
		return b
	}
	full := a.beat
	full.N = b.N
	return full
}

// split makes a brief heartbeat of a full one.
func split(b machine.Heartbeat) machine.Heartbeat {
	return machine.Heartbeat{Node: b.Node, Agent: b.Agent, Session: b.Session, N: b.N - 1, Phase: b.Phase, Hidden: b.Hidden}
}

func (w *World) carry(from, to *agent, ev machine.Input) {
	if b := ev.(machine.Heard).Heartbeat; w.beatsAre == beatsSplit && b.Full {
		w.schedule(event{at: w.now, kind: kindBeat, node: to.index, life: to.life, a: uint64(from.index), what: machine.Heard{Heartbeat: split(b)}})
	}
	d := time.Duration(w.net.Uint64() & (1<<21 - 1)) // about two milliseconds
	if w.round.beatLate > 0 && w.net.happens(0.2) {
		d = w.net.upTo(w.round.beatLate)
	}
	w.schedule(event{at: w.now + d, kind: kindBeat, node: to.index, life: to.life, a: uint64(from.index), what: ev})
}

// lostContact tells some other nodes that the connection of a node has ended.
func (w *World) lostContact(a *agent, p float64) {
	for _, o := range w.agents {
		if o != a && o.life != 0 && w.net.happens(p) {
			w.tell(o, w.net.upTo(20*time.Millisecond), machine.Disconnected{Node: a.name})
		}
	}
}

// split cuts a group of nodes off from the others, in one direction or both. One side may also lose
// the store.
func (w *World) split() (heal func()) {
	group := make([]bool, len(w.agents))
	for i := range group {
		group[i] = w.faulty.happens(0.5)
	}
	oneWay, loser := w.faulty.happens(0.3), w.faulty.IntN(3)
	for i, a := range w.agents {
		for j := range w.agents {
			if group[i] != group[j] && (!oneWay || group[i]) {
				a.cut[j] = true
			}
		}
		if loser == 0 && group[i] || loser == 1 && !group[i] {
			w.cutStore(a, !oneWay || w.faulty.happens(0.5), true, w.faulty.happens(0.8))
		}
	}
	w.noticeCuts()
	return w.healNet
}

// pair cuts the link between two nodes, in one direction or both.
func (w *World) pair() (heal func()) {
	i, j := w.faulty.IntN(len(w.agents)), w.faulty.IntN(len(w.agents))
	w.agents[i].cut[j] = true
	if w.faulty.happens(0.7) {
		w.agents[j].cut[i] = true
	}
	w.noticeCuts()
	return w.healNet
}

// noticeCuts tells some nodes that a connection has ended.
func (w *World) noticeCuts() {
	for _, a := range w.agents {
		for _, o := range w.agents {
			if a != o && a.cut[o.index] && o.life != 0 && w.net.happens(0.3) {
				w.tell(o, w.net.upTo(time.Second), machine.Disconnected{Node: a.name})
			}
		}
	}
}

func (w *World) healNet() {
	for _, a := range w.agents {
		clear(a.cut)
		w.joinStore(a)
	}
}

func (w *World) cutStore(a *agent, to, by, alt bool) { a.storeTo, a.storeBy, a.storeAlt = to, by, alt }

func (w *World) joinStore(a *agent) { a.storeTo, a.storeBy, a.storeAlt = false, false, false }
