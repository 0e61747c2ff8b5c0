package sim

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// sendHeartbeat sends a heartbeat to all other nodes. The heartbeat may be lost, delayed or duplicated.
func (w *World) sendHeartbeat(a *simNode, b machine.Heartbeat) {
	b.Heard = asSent(b.Heard)
	if b.Full {
		a.heartbeat = b
		w.checkAdopted(a)
	} else {
		a.heartbeat.Phase, a.heartbeat.Session = b.Phase, b.Session
	}
	if w.net.happens(w.round.corruptHeartbeats) {
		b.Apps = corrupted(b.Apps)
	}
	b.N *= 2 // leaves a free number for heartbeatsSplit
	if w.heartbeatForm == heartbeatsMerged && !b.Full {
		b = a.merged(b)
	}
	var ev machine.Input = machine.Heard{Heartbeat: b}
	for _, to := range w.nodes {
		if to == a || to.pid == 0 || a.cut[to.index] || w.net.happens(w.round.heartbeatLoss) {
			continue
		}
		w.carry(a, to, ev)
		if w.heartbeatForm == heartbeatsTwice {
			w.carry(a, to, ev)
		}
		if w.net.happens(w.round.heartbeatTwice) {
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

// merged expands a brief heartbeat. It copies the missing fields from the latest full heartbeat.
func (a *simNode) merged(b machine.Heartbeat) machine.Heartbeat {
	if a.heartbeat.N == 0 {
		return b
	}
	full := a.heartbeat
	full.N = b.N
	return full
}

// split derives a brief heartbeat from a full heartbeat.
func split(b machine.Heartbeat) machine.Heartbeat {
	return machine.Heartbeat{Node: b.Node, Process: b.Process, Session: b.Session, N: b.N - 1, Phase: b.Phase, Hidden: b.Hidden}
}

func (w *World) carry(from, to *simNode, ev machine.Input) {
	if b := ev.(machine.Heard).Heartbeat; w.heartbeatForm == heartbeatsSplit && b.Full {
		w.schedule(event{at: w.now, kind: kindHeartbeat, node: to.index, pid: to.pid, a: uint64(from.index), what: machine.Heard{Heartbeat: split(b)}})
	}
	d := time.Duration(w.net.Uint64() & (1<<21 - 1)) // about two milliseconds
	if w.round.heartbeatLate > 0 && w.net.happens(0.2) {
		d = w.net.upTo(w.round.heartbeatLate)
	}
	w.schedule(event{at: w.now + d, kind: kindHeartbeat, node: to.index, pid: to.pid, a: uint64(from.index), what: ev})
}

// lostContact tells some other nodes that the connection of a node has ended.
func (w *World) lostContact(a *simNode, p float64) {
	for _, o := range w.nodes {
		if o != a && o.pid != 0 && w.net.happens(p) {
			w.tell(o, w.net.upTo(20*time.Millisecond), machine.Disconnected{Node: a.name})
		}
	}
}

// split cuts a group of nodes off from the others, in one direction or both. One side may also lose
// the store.
func (w *World) split() (heal func()) {
	group := make([]bool, len(w.nodes))
	for i := range group {
		group[i] = w.faulty.happens(0.5)
	}
	oneWay, loser := w.faulty.happens(0.3), w.faulty.IntN(3)
	for i, a := range w.nodes {
		for j := range w.nodes {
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
	i, j := w.faulty.IntN(len(w.nodes)), w.faulty.IntN(len(w.nodes))
	w.nodes[i].cut[j] = true
	if w.faulty.happens(0.7) {
		w.nodes[j].cut[i] = true
	}
	w.noticeCuts()
	return w.healNet
}

// noticeCuts tells some nodes that a connection has ended.
func (w *World) noticeCuts() {
	for _, a := range w.nodes {
		for _, o := range w.nodes {
			if a != o && a.cut[o.index] && o.pid != 0 && w.net.happens(0.3) {
				w.tell(o, w.net.upTo(time.Second), machine.Disconnected{Node: a.name})
			}
		}
	}
}

func (w *World) healNet() {
	for _, a := range w.nodes {
		clear(a.cut)
		w.joinStore(a)
	}
}

func (w *World) cutStore(a *simNode, to, by, alt bool) {
	a.storeTo, a.storeBy, a.storeAlt = to, by, alt
}

func (w *World) joinStore(a *simNode) { a.storeTo, a.storeBy, a.storeAlt = false, false, false }
