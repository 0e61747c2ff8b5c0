package machine

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// What if an app in Go hangs in its start, and ignores the kill? The node must then end its process. The app would do the
// same to the next node, until the quorum is lost. So the node first writes its exit into the app's record, as it does for
// a permanent app (see noteEnded). An app that can't fail over stays stopped when it has ended the same node twice.

// Hangs says that a killed app in Go has not returned. The caller then shuts the node down, and soon ends its process.
type Hangs struct{ App policy.App }

// hang is a start that hangs, of an app or of a member of its group.
type hang struct {
	app    policy.App
	at     policy.Time
	lasted time.Duration
}

func (in Hangs) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || a.run == nil || a.run.up {
		return
	}
	if head := m.head(a); head.claim != nil && head.claim.hang == nil {
		head.claim.hang = &hang{a.App, m.cfg.Wall(), m.now.Sub(a.run.began)}
		m.touch(head)
	}
}

// markHangs runs while the node closes. This node stays the owner, because the instance is still alive.
func (m *Machine) markHangs() {
	for _, a := range m.apps {
		if !m.ownsByClaim(a) || a.claim.hang == nil || a.req != nil || !m.lease.Valid(m.now) {
			continue
		}
		h := a.claim.hang
		noted := func(e policy.EndedNode) bool { return e.Node == m.cfg.Self && e.At >= h.at }
		if slices.ContainsFunc(a.rec.Ended, noted) || !m.passed(a.notBefore) {
			continue
		}
		m.write(a, OpMarkHang, func(rec *policy.AppRecord) {
			for i, e := range rec.Ended { // the time of the hang does not count: it may be longer than endedWindow
				rec.Ended[i].At = e.At.Add(h.lasted)
			}
			again := slices.ContainsFunc(rec.Ended, func(e policy.EndedNode) bool { return e.Node == m.cfg.Self && recent(e, m.cfg.Wall()) })
			m.noteEnded(rec, true, "the start of "+string(h.app)+" hangs, and ignores its context")
			if again && !m.canFailOver(a) && rec.Want == policy.WantRun {
				stopInto(rec, "the app ended one node twice within ten minutes; that was ")
			}
		})
	}
}

// canFailOver reports whether another node would start the app after this node has exited.
func (m *facts) canFailOver(a *app) bool {
	other := func(n node.Name) bool { return n != m.cfg.Self && m.candidate(a, n) }
	return a.Spec.Timeout != policy.Infinite && slices.ContainsFunc(a.Spec.Nodes(), other)
}
