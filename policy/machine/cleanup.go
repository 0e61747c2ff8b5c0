package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// This file handles failed cleanups. A run ends only after its cleanup. If the cleanup fails, this node
// may not run the app, until a reset has repeated the cleanup successfully. Its release notes the failure in the app's
// record, for the results of commands. With "on_failure: block", no node claims the app until a reset has removed that note.

type (
	// CleanupBegun says that the processes of a run are gone, and that its cleanup follows. See also
	// StartApp.HoldCleanup.
	CleanupBegun struct{ Run InstanceID }

	// CleanupDetached follows CleanupBegun. It says that the cleanup now runs to its end, even if this
	// process hangs or dies.
	CleanupDetached struct{ Run InstanceID }

	// CleanupFailed comes just before the Exited or StartFailed of a run.
	CleanupFailed struct {
		Run   InstanceID
		Error string
		Fault fault.Fault
	}

	// RetryCleanup runs a failed cleanup again. The result arrives as CleanupRetried.
	RetryCleanup struct{ App policy.App }

	// CleanupRetried has an empty Error after a success.
	CleanupRetried struct {
		App   policy.App
		Error string
		Fault fault.Fault
	}
)

func (RetryCleanup) action() {}

func (in CleanupBegun) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil && a.run.goneAt == 0 {
		a.run.goneAt = m.now
		if !a.run.stopping() {
			m.markChanged()
		}
	}
}

func (in CleanupDetached) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil {
		a.run.detached = true
	}
}

func (in CleanupFailed) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil && a.fitness.Cleanup() < fitness.Unclean {
		m.failCleanup(a, in.Error, in.Fault)
	}
}

func (in CleanupRetried) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || a.fitness.Cleanup() != fitness.Recleaning {
		return
	}
	if m.touch(a); in.Error != "" {
		m.failCleanup(a, in.Error, in.Fault)
	} else {
		a.fitness.CleanedUp()
		m.retryCleanup(a)
		m.head(a).allowReturn()
		m.markChanged()
	}
}

func (m *Machine) failCleanup(a *app, why string, f fault.Fault) {
	a.fitness.CleanupFailed(why, f)
	m.emit(audit.Event{Type: audit.CleanupFailed, App: a.App, Node: m.cfg.Self, Warning: true, Detail: describeUnclean(a.App, m.cfg.Self, why, f)})
	m.markChanged()
}

// reportEarlierCleanupFailure reports a cleanup that failed before this process started.
func (m *Machine) reportEarlierCleanupFailure(a *app) {
	if a.fitness.Cleanup() == fitness.Inherited {
		m.failCleanup(a, a.fitness.CleanupError(), a.fitness.CleanupFault())
	}
}

// retryCleanup runs the next failed cleanup of the app's group.
func (m *Machine) retryCleanup(a *app) {
	if a = m.unclean(a); a != nil && a.fitness.RetryCleanup() {
		m.do(RetryCleanup{a.App})
	}
}

// resetResult reports whether a reset command is done, which is when no cleanup is being retried, and no
// note is left to remove. It returns a refusal if a cleanup has failed again.
func (m *Machine) resetResult(a *app) (bool, *Refusal) {
	if slices.ContainsFunc(m.groupOrSelf(a), m.acceptsState) {
		return false, nil
	}
	b := m.unclean(a)
	return (b == nil || b.fitness.Cleanup() != fitness.Recleaning) && !m.mayRemoveNote(m.head(a)), m.refuseUnclean(a)
}

// refuseUnclean returns nil unless the app's cleanup has failed here.
func (m *facts) refuseUnclean(a *app) *Refusal {
	if a = m.unclean(a); a == nil {
		return nil
	}
	return &Refusal{RefuseBlocked, describeUnclean(a.App, m.cfg.Self, a.fitness.CleanupError(), a.fitness.CleanupFault())}
}

// awaitsReset reports whether the app's cleanup has failed here and no other node can run the app
// instead. The app then needs "regent reset".
func (m *facts) awaitsReset(a *app) bool {
	return m.unclean(a) != nil && (a.Spec == nil ||
		a.order == orderNone && m.liveOwner(a) == "" && !m.anyCandidate(a, status.StandingSyncing, status.StandingUnstarted, status.StandingNoSession))
}

func describeUnclean(app policy.App, n node.Name, why string, f fault.Fault) string {
	what := "cleanup"
	if fault.OfCleanup(f, why).IsUnmount() {
		what = "unmount"
	}
	return fmt.Sprintf("the %s failed on %s: %s. Fix the cause, then run: regent reset %s", what, n, why, app)
}

// unclean returns the last app of the app's group whose cleanup has failed here, or nil.
func (m *facts) unclean(a *app) *app {
	for _, b := range slices.Backward(append([]*app{a}, m.group(a)...)) {
		if b.fitness.CleanupError() != "" {
			return b
		}
	}
	return nil
}

// uncleanNote returns the note for a release of the app. Only a group's head gets one.
func (m *facts) uncleanNote(a *app) (note policy.Unclean) {
	for _, b := range m.groupOrSelf(a) {
		if b.fitness.CleanupError() != "" && !note.Blocks && m.head(a) == a && a.rec != nil {
			note = policy.Unclean{Node: m.cfg.Self, Epoch: a.rec.Owner.Epoch, Error: b.fitness.CleanupError(), Blocks: b.CleanupBlocks, Disk: m.cfg.Disk, Fault: b.fitness.CleanupFault()}
		}
	}
	return note
}

// owesBlock reports whether this node must release the app before it closes its session.
func (m *facts) owesBlock(a *app) bool {
	return m.ownsByClaim(a) && m.uncleanNote(m.head(a)).Blocks && m.lease.Valid(m.now)
}

// mayRemoveNote reports whether the cleanup has now succeeded here, or an operator resets the app although its node is dead.
// A node with the same name but another data directory knows nothing of the failure, so it lifts a block only for a reset.
func (m *Machine) mayRemoveNote(a *app) bool {
	if !a.rec.LeftUnclean() {
		return false
	}
	note, resets := a.rec.Unclean, slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool { return b.caller(VerbReset) != nil })
	if note.Node == m.cfg.Self {
		sameDisk := note.Disk == "" || note.Disk == m.cfg.Disk
		return m.unclean(a) == nil && (sameDisk || resets || !note.Blocks)
	}
	mb := m.memberOf[note.Node]
	return resets && (mb == nil || !mb.isUp() && mb.liveSession() == nil)
}

// block returns what keeps the app from all nodes, or "".
func (a *app) block() fault.Fault {
	switch {
	case !a.rec.IsBlocked():
		return ""
	case fault.OfCleanup(a.rec.Unclean.Fault, a.rec.Unclean.Error).IsUnmount():
		return fault.UnmountBlocks
	}
	return fault.CleanupBlocks
}

func (a *app) refuseByNote() *Refusal {
	note, effect := a.rec.Unclean, " may have left something behind: "
	switch a.block() {
	case fault.UnmountBlocks:
		effect = trouble.MayStillBeMounted
	case fault.CleanupBlocks:
		effect = status.StartsNowhere
	}
	return &Refusal{RefuseBlocked, string(a.App) + effect + describeUnclean(a.App, note.Node, note.Error, note.Fault)}
}

// withCleanupResult makes a finished command fail if it has stopped an app whose cleanup has then failed.
func (m *facts) withCleanupResult(c *call, result *Refusal) *Refusal {
	everywhere, stops := c.Verb == VerbTakeover || c.All || c.Cluster, slices.Contains([]Verb{VerbTakeover, VerbStop, VerbRestart, VerbPermit}, c.Verb)
	for _, a := range append(slices.Clip(c.moved), c.app) {
		switch {
		case a == nil, result != nil && result.Kind != RefuseNowhere && result.Kind != RefuseOvertaken: // it has another cause
		case a.Spec == nil && c.Verb == VerbStop: // a local app has no record
			if on := m.nodesWhere(a, a.fitness.CleanupError() != "", func(ab AppHeartbeat) bool { return everywhere && ab.Unable == status.StandingCleanup }); len(on) > 0 {
				why := cmp.Or(m.reportOf(a, on[0]).Error, a.fitness.CleanupError())
				return &Refusal{RefuseBlocked, describeUnclean(a.App, on[0], why, m.faultOn(a, on[0], status.StandingCleanup, why))}
			}
		case a.rec == nil || a.rec.Unclean.Node == "":
		case c.Verb == VerbStart && !c.AtBoot && a.rec.IsBlocked(), c.Verb == VerbDrain && a.rec.Unclean.Node == c.Node,
			stops && !c.Permitted && a.rec.Unclean.Epoch >= c.epoch && (everywhere || a.rec.Unclean.Node == m.cfg.Self):
			return a.refuseByNote()
		}
	}
	return result
}
