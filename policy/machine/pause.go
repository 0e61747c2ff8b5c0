package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// A pause holds back the moves that no operator has asked for: a failover, the move after a crash loop,
// and the return to a better node. It only keeps nodes from claiming an app or asking for it. So a node
// that loses its lease still kills its apps.

// pauseOf returns the record of the pause that holds the app, or nil.
func (m *facts) pauseOf(a *app) *orderRecord {
	for _, o := range []*policy.Order{orderAbout(m, policy.KeyPause, ""), m.groupOrder(a, policy.KeyPause)} {
		if o.Is(policy.OrderPause) {
			i, _ := m.findOrder(o.Key())
			return m.orders[i]
		}
	}
	return nil
}

// heldOn returns the only node that may run a paused app. It returns "" if there is no pause, or if a
// command moves the app. Such a move lasts until the app has started on some node.
func (m *facts) heldOn(a *app) node.Name {
	home := a.home()
	if home == "" || m.pauseOf(a) == nil || a.rec.Next.Command && m.live(a.rec.Next) {
		return ""
	}
	if a.moveFailed() || !a.listed(home) || m.isDrained(home) || !m.permittedOn(a, home) {
		return ""
	}
	return home
}

// moveFailed reports whether the app came from one node, and could not start on the next.
func (a *app) moveFailed() bool {
	rec := a.rec
	return rec.Owner.Empty() && rec.Error != "" && rec.StartFrom != "" && rec.StartFrom != rec.From
}

// noteOrigin writes the previous node of a paused app into a new claim, even for a normal start. If the
// start fails, moveFailed needs that node to let the app leave this node despite the pause.
func (m *Machine) noteOrigin(a *app, rec *policy.AppRecord) {
	switch {
	case m.pauseOf(a) == nil || rec.StartFrom != "":
	case a.moveFailed():
		rec.StartFrom = a.rec.StartFrom
	case a.home() != m.cfg.Self:
		rec.StartFrom = a.home()
	}
}

// heldMax limits the moves that a node remembers for one pause.
const heldMax = 50

// HeldMove is a move that a pause has held back. Nodes tell one another, because a node may have been down at that time.
type HeldMove struct {
	Pause int64  `json:"pause"`         // the serial of the order
	App   string `json:"app,omitempty"` // empty: the whole cluster is paused
	Text  string `json:"text"`
}

func (m *facts) heldMoves() (all []HeldMove) {
	for _, r := range m.orders {
		if r.last.Is(policy.OrderPause) {
			for _, text := range r.held[:min(len(r.held), heldMax-len(all))] {
				all = append(all, HeldMove{r.last.Serial, r.key.Name, text})
			}
		}
	}
	return all
}

// learnHeldMoves adds what another node has seen.
func (m *Machine) learnHeldMoves(mb *member) {
	for _, h := range mb.heartbeat.Held {
		i, found := m.findOrder(policy.Key{Kind: policy.KeyPause, Name: h.App})
		if found && m.orders[i].last.Is(policy.OrderPause) && m.orders[i].last.Serial == h.Pause {
			m.orders[i].noteHeld(h.Text)
		}
	}
}

func (r *orderRecord) noteHeld(move string) {
	if len(r.held) == heldMax-1 && !slices.Contains(r.held, move) {
		move = "and more"
	}
	if len(r.held) < heldMax && !slices.Contains(r.held, move) {
		r.held = append(slices.Clip(r.held), move) // a status may share the list
	}
}
