package machine

import (
	"reflect"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// What does a node tell about an app only for people? The machine carries these facts to the status of all nodes.

// About is that part of an AppHeartbeat. Nobody changes what its pointers point to.
type About struct {
	What         *standby.What         `json:"what,omitempty"`
	Fingerprints *standby.Fingerprints `json:"fingerprints,omitempty"`
	Outside      *standby.Outside      `json:"outside,omitempty"`
	Rehearses    bool                  `json:"rehearses,omitempty"` // the node leads a rehearsal
}

// Fingerprinted has all fingerprints of an app on this node.
type Fingerprinted struct {
	App policy.App
	All standby.Fingerprints
}

func (in Fingerprinted) apply(m *Machine) {
	if a := m.appOf[in.App]; a != nil {
		next := a.about
		if next.Fingerprints = nil; len(in.All) > 0 {
			next.Fingerprints = &in.All
		}
		m.setAbout(a, next)
	}
}

// Connected says what this node finds when it connects to an app on another node. Outside is nil if it does not try.
type Connected struct {
	App     policy.App
	Outside *standby.Outside
}

func (in Connected) apply(m *Machine) {
	if a := m.appOf[in.App]; a != nil {
		next := a.about
		next.Outside = in.Outside
		m.setAbout(a, next)
	}
}

// setAbout leaves the news to the next regular heartbeat.
func (m *Machine) setAbout(a *app, next About) {
	if !next.equal(a.about) {
		a.about = next
		m.touch(a)
	}
}

func (b About) equal(other About) bool { return b == other || reflect.DeepEqual(b, other) }

// aboutOn returns what a node says about the app. It is empty if the node is down.
func (m *facts) aboutOn(a *app, n node.Name) About {
	if n != m.cfg.Self {
		return m.reportOf(a, n).About
	}
	about := a.about
	about.Rehearses = a.lent != nil
	if a.Defined && (a.listed(n) || a.Spec == nil && a.started) {
		about.What = a.What
	}
	return about
}
