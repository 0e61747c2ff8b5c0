package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// sendHeartbeat sends a heartbeat to its addressees. The heartbeat may be lost, delayed or duplicated.
func (w *World) sendHeartbeat(a *simNode, act machine.SendHeartbeat) {
	b := act.Heartbeat
	b.Heard = asSent(b.Heard)
	if a.noteHeartbeat(b); b.Full || b.Changes {
		w.checkAdopted(a)
	}
	if w.net.happens(w.round.corruptHeartbeats) {
		b.Apps, b.Edition = corrupted(b.Apps), b.Edition+1<<32
	}
	b.N *= 2 // leaves a free number for heartbeatsSplit
	if w.heartbeatForm == heartbeatsMerged && !b.Full {
		b = a.merged(b)
	}
	var ev machine.Input = machine.Heard{Heartbeat: b}
	for _, to := range w.all {
		if to == a || to.pid == 0 || act.To != nil && !slices.Contains(act.To, to.name) || a.cut[to.index] || w.net.happens(w.round.heartbeatLoss) {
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

// noteHeartbeat keeps everything that the node has said, as one full heartbeat.
func (a *simNode) noteHeartbeat(b machine.Heartbeat) {
	switch {
	case b.Full:
		a.heartbeat = b
	case b.Changes:
		apps := slices.Clone(a.heartbeat.Apps)
		for _, change := range b.Apps {
			if i, found := findApp(apps, change.App); found {
				apps[i] = change
			} else {
				apps = slices.Insert(apps, i, change)
			}
		}
		a.heartbeat = b
		a.heartbeat.Apps = apps
	default:
		a.heartbeat.Phase, a.heartbeat.Session, a.heartbeat.Seq = b.Phase, b.Session, b.Seq
	}
	a.heartbeat.Full, a.heartbeat.Changes, a.heartbeat.Direct, a.heartbeat.Asks = true, false, false, false
}

func findApp(apps []machine.AppHeartbeat, app policy.App) (int, bool) {
	return slices.BinarySearchFunc(apps, app, func(ab machine.AppHeartbeat, app policy.App) int { return cmp.Compare(ab.App, app) })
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
	b.N--
	return b.Brief()
}

func (w *World) carry(from, to *simNode, ev machine.Input) {
	if b := ev.(machine.Heard).Heartbeat; w.heartbeatForm == heartbeatsSplit && b.Full && !b.Direct {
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
	for _, a := range w.all {
		clear(a.cut)
		w.joinStore(a)
	}
}

func (w *World) cutStore(a *simNode, to, by, alt bool) {
	a.storeTo, a.storeBy, a.storeAlt = to, by, alt
}

func (w *World) joinStore(a *simNode) { a.storeTo, a.storeBy, a.storeAlt = false, false, false }
