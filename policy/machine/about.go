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

// setAbout leaves the news to the next regular heartbeat.
func (m *Machine) setAbout(a *app, next About) {
	if !next.equal(a.about) {
		a.about = next
		m.touch(a)
	}
}

func (b About) equal(other About) bool { return b == other || reflect.DeepEqual(b, other) }

// aboutOn returns what a node says about the app. It is empty if the node is down.
func (m *Machine) aboutOn(a *app, n node.Name) About {
	if n != m.cfg.Self {
		return m.reportOf(a, n).About
	}
	about := a.about
	if a.Defined && (a.listed(n) || a.Spec == nil && a.started) {
		about.What = a.What
	}
	return about
}
