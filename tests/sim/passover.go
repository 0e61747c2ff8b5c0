package sim

import (
	"time"

	"github.com/regent/regent/policy"
)

// The check for a standby that a failover has passed over.
//
//	P1  after one lost machine and nothing else, an app makes at most one start until that machine returns

// loseMachine lets the app's owner fall at rest. Call the result after the failover, when nothing holds a standby back any longer.
func (w *World) loseMachine(owner *simNode, app policy.App) (wantOneStart func()) {
	const watchFor = 40 * time.Second
	before := w.startsOf[app]
	w.fall(owner)
	return func() {
		w.runUntil(w.now + watchFor)
		if starts := w.startsOf[app] - before; starts > 1 {
			w.check.Fail("P1", "%s has started %d times after the loss of %s, last on %s", app, starts, owner.name, w.appRecord(app).Owner.Node)
		}
	}
}
