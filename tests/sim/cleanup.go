package sim

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// The simulator treats an instance as running until its cleanup has ended (see killTime). So the
// checkers notice a cleanup that is still running when another node starts the app.

// drawCleanups randomly enables cleanups on some nodes, in one simulation out of five. The length of the
// leases does not change.
func (k *Knobs) drawCleanups(c chance) {
	if !c.happens(0.2) {
		return
	}
	for i, l := range k.Leases {
		if c.happens(0.8) {
			k.Leases[i] = l.WithCleanup(c.upTo(l.TTL / 3))
		}
	}
}

// cleanupStep follows the cleanup of an app on which later members of its group rely.
type cleanupStep int

const (
	cleanupFree cleanupStep = iota
	cleanupHeld
	cleanupDue // the app has ended by itself
)

// holdsCleanup reports whether an instance has ended by itself, and its cleanup must wait for an order.
func (w *World) holdsCleanup(r *run) bool {
	if r.cleanup != cleanupHeld || r.end != endCrashed && r.end != endExited {
		return false
	}
	r.cleanup = cleanupDue
	w.tell(r.node, 0, machine.CleanupBegun{Run: r.run})
	return true
}

// cleanupFails decides the result of a cleanup. After a failure, an operator resets the app.
func (w *World) cleanupFails(a *simNode, app policy.App) bool {
	if a.lease.Cleanup == 0 || !w.round.faults || !w.apps.happens(0.1) {
		return false
	}
	if a.unclean == nil {
		a.unclean = map[policy.App]string{}
	}
	a.unclean[app] = "no"
	w.resetUntilClean(a, app)
	return true
}

func (w *World) resetUntilClean(a *simNode, app policy.App) {
	w.after(w.apps.upTo(3*time.Second), func() {
		if a.unclean[app] != "" {
			w.command(a, machine.Command{Verb: machine.VerbReset, App: app})
			w.resetUntilClean(a, app)
		}
	})
}

func (w *World) retryCleanup(a *simNode, app policy.App) {
	if !w.cleanupFails(a, app) {
		delete(a.unclean, app)
	}
	w.tell(a, w.apps.upTo(a.lease.Cleanup), machine.CleanupRetried{App: app, Error: a.unclean[app]})
}

// block is a failed cleanup with Knobs.Blocks.
type block struct {
	node  *simNode
	epoch policy.Epoch
	round int
}

// noteBlock remembers a failed cleanup. If its node is down in a calm, or has a new disk, an operator resets the app.
func (w *World) noteBlock(r *run) {
	if !w.Knobs.Blocks {
		return
	}
	w.blocks[r.app] = block{r.node, r.epoch, w.round.number}
	var reset func()
	reset = func() {
		rec := w.store.register(policy.AppKey(w.Knobs.headOf(r.app))).asOf(w.now).App
		for _, a := range w.nodes {
			if !w.round.faults && a.pid != 0 && rec.IsBlocked() && rec.Unclean.Node == r.node.name && (r.node.pid == 0 || a == r.node && rec.Unclean.Disk != a.diskID()) {
				w.command(a, machine.Command{Verb: machine.VerbReset, App: r.app})
			}
		}
		// During faults, the write of the block may still be on its way.
		if w.round.faults || r.node.unclean[r.app] != "" || rec != nil && rec.IsBlocked() {
			w.after(time.Second, reset)
		}
	}
	reset()
}

// noteReset notes that a reset on another node may lift a block: the node with the failure may count as dead.
func (w *World) noteReset(a *simNode, c machine.Command) {
	if head := w.Knobs.headOf(c.App); c.Verb == machine.VerbReset && w.blocks[head].node != a {
		delete(w.blocks, head)
	}
}

// checkBlock fails if a node claims an app that its owner has released after a failed cleanup.
func (w *World) checkBlock(a *simNode, write policy.Write) {
	k, claim := w.Knobs, write.Record.App
	if claim == nil || claim.Owner.Empty() || k.BucketLoss || k.Rollback || k.Corruption || k.headOf(claim.App) != claim.App {
		return
	}
	b, old := w.blocks[claim.App], w.store.register(write.Record.Key).asOf(w.now)
	if b.node == nil || b.round != w.round.number || b.node.unclean[claim.App] == "" || old.App == nil || old.Rev != write.Expect {
		return
	}
	if old.App.Owner.Empty() && old.App.Owner.Epoch == b.epoch && old.App.From == b.node.name {
		w.check.Fail("block", "%s claims %s, although its cleanup has failed on %s", a.name, claim.App, b.node.name)
	}
}
