package machine

// When may a machine that has just booted take an app? Its node is often up long before Docker or a file server's mount.
// The owner would stop the app, and the start here would wait or fail. So the node first looks at each app, and that look
// waits for systemd. This is no failure, so it leaves no mark and no event.

import "github.com/regent/regent/policy"

// FirstLook says how far the node's first look at an app has come.
type FirstLook struct {
	App     policy.App
	Awaited string // what the look waits for, in words for people; empty: it has ended
	Broken  string // its result, as in ProgramsChecked
}

func (in FirstLook) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil {
		return
	}
	a.fitness.Await(in.Awaited)
	if in.Awaited == "" && a.claim == nil && !m.head(a).fitness.Failed() {
		a.fitness.Found(in.Broken)
		a.lacks = in.Broken != ""
		m.noteBroken(a) // now, or the head of its group could ask for the app before this member is decided
	}
	m.touch(a)
	m.markChanged()
}

// stillBoots reports whether the first look keeps the app from this node. It does not if the app was here last, or has
// not run since its start. The app is down then anyway, and this node may have its only data.
func (m *facts) stillBoots(a *app) bool {
	if a.fitness.Awaited() == "" {
		return false
	}
	head := m.head(a)
	return head.claim == nil && head.home() != "" && head.home() != m.cfg.Self
}
