package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Cause says why an app runs where it does, or why it does not run.
type Cause string

// The possible causes. Those of an app that runs come first.
const (
	CauseBest      Cause = "best"           // it runs on the best node that can run it
	CauseEqual     Cause = "equal"          // other nodes have the same priority as its owner; apps don't move between equals
	CausePinned    Cause = "pinned"         // a better node can run it, but a command moved it to its owner
	CauseChanged   Cause = "respecified"    // its list was changed while it ran; that moves no app
	CauseNever     Cause = "takeover_never" // a better node can run it, but takeover is never
	CauseHandOver  Cause = "handing_over"   // it moves to another node
	CauseLeaving   Cause = "leaving"        // its owner can't or may not run it any more
	CauseRestarted Cause = "restarted"      // it was stopped and started again; the old instance stops first
	CauseStarting  Cause = "starting"       // its owner is starting it
	CauseLocal     Cause = "local"          // it is not distributed: it runs wherever it is started
	CauseStopping  Cause = "stopping"       // it was told to stop and still runs
	CauseStopped   Cause = "stopped"        // it was told to stop, or has ended
	CauseUnstarted Cause = "not_started"    // it is not started on any node that is up
	CauseStore     Cause = "store"          // this node can't read or use the records
	CauseDamaged   Cause = "damaged"        // its record is lost or damaged; nodes wait until no old instance can run
	CauseNewer     Cause = "newer"          // a newer regent wrote a record that this depends on
	CauseProof     Cause = "proof"          // its owner is silent, but not proved dead
	CauseTimeout   Cause = "timeout"        // its owner is dead, and its Timeout still runs
	CauseInfinite  Cause = "infinity"       // its owner is dead, and its Timeout is infinity
	CauseAwaited   Cause = "first_start"    // a better node is up, but the app is not started there
	CauseReserved  Cause = "reserved"       // another node has asked for it and goes first
	CauseFailed    Cause = "failed"         // it failed on every node where it is started (B-7)
	CauseNobody    Cause = "nobody"         // no node that is up can run it
	CauseClaiming  Cause = "claiming"       // the best node is about to claim it
)

// Standing says why one node of an app's list runs the app, or why it does not.
type Standing string

// The possible standings. The last five are those of nodes that could run the app (B-4).
const (
	StandingRuns      Standing = "runs"
	StandingChosen    Standing = "chosen"  // the best node that could run it now
	StandingAbsent    Standing = "absent"  // down
	StandingSyncing   Standing = "syncing" // waits in its barrier
	StandingClosing   Standing = "closing" // stopping
	StandingHidden    Standing = "hidden"
	StandingNoSession Standing = "no_session" // up, but without a lease
	StandingUnstarted Standing = "not_started"
	StandingDenied    Standing = "not_permitted"
	StandingFailed    Standing = "failed"      // its last start there failed
	StandingUndefined Standing = "no_command"  // its configuration has no command for the app
	StandingDisk      Standing = "no_disk"     // it can't write its state file
	StandingBlind     Standing = "no_records"  // it can't read the records
	StandingNewer     Standing = "newer"       // a newer regent wrote the record
	StandingPriority  Standing = "priority"    // a node of higher priority can run it
	StandingOwner     Standing = "owner_stays" // same priority as the owner; apps don't move between equals
	StandingWeight    Standing = "weight"      // an equal node has fewer apps
	StandingName      Standing = "name"        // an equal node with as many apps comes first by name
	StandingBetter    Standing = "better"      // better than the owner; the Cause says why the app is not there
)

// Unable reports whether a node with this standing can't run the app now.
func (s Standing) Unable() bool {
	switch s {
	case StandingRuns, StandingChosen, StandingPriority, StandingOwner, StandingWeight, StandingName, StandingBetter:
		return false
	}
	return true
}

// Verdict is the standing of one node of an app's list.
type Verdict struct {
	Node     node.Name
	Standing Standing
	Weight   int    // apps it owns
	Error    string // with StandingFailed
}

// explain says why an app runs where it does. It is for people: no decision depends on it. It calls
// the same functions as the decisions.
func (m *Machine) explain(a *app, load weights) (Cause, []Verdict) {
	if a.Spec == nil {
		return CauseLocal, nil
	}
	next := m.preferred(a, load)
	cause := m.cause(a, next)
	var vs []Verdict
	for _, n := range a.Spec.Nodes() {
		v := Verdict{Node: n, Weight: load[n]}
		v.Standing, v.Error = m.standing(a, n, next, cause, load)
		vs = append(vs, v)
	}
	return cause, vs
}

// preferred returns the node that should run the app now. Among equals, the owner stays.
func (m *Machine) preferred(a *app, load weights) node.Name {
	var cs []policy.Candidate
	for _, n := range a.Spec.Nodes() {
		if m.candidate(a, n) {
			cs = append(cs, policy.Candidate{Node: n, Weight: load[n]})
		}
	}
	return policy.Place(a.Spec, m.inTurn(a, cs), m.liveOwner(a))
}

// liveOwner returns the node that runs the app by its record, if that node is up.
func (m *Machine) liveOwner(a *app) node.Name {
	if a.rec == nil || !m.live(a.rec.Owner) || !m.mine(a.rec.Owner) && !m.ownerHeard(a) {
		return ""
	}
	return a.rec.Owner.Node
}

func (m *Machine) cause(a *app, next node.Name) Cause {
	rec := a.rec
	switch owner := m.liveOwner(a); {
	case !a.looked || m.bucket.lost != "":
		return CauseStore
	case a.newer || m.spec.newer && !m.spec.settled():
		return CauseNewer
	case owner == "" && m.localCopy(a) != "":
		return CauseProof
	case rec == nil && m.mayRunUnseen(a):
		return CauseDamaged
	case rec == nil && len(m.startedOn(a)) == 0:
		return CauseUnstarted
	case rec == nil && next == "":
		return CauseNobody
	case rec == nil && (a.damaged != "" || a.rev > 0 || a.seen > 0):
		return CauseDamaged
	case rec == nil:
		return CauseStore
	case rec.Want == policy.WantStopped && owner != "":
		return CauseStopping
	case rec.Want == policy.WantStopped:
		return CauseStopped
	case owner != "":
		return m.causeOwned(a, owner, next)
	case m.live(rec.Owner) && m.member(rec.Owner.Node).newer:
		return CauseNewer
	case m.live(rec.Owner):
		return CauseProof
	}
	return m.causeFree(a, next)
}

// causeOwned is cause for an app whose owner is up.
func (m *Machine) causeOwned(a *app, owner, next node.Name) Cause {
	rec := a.rec
	better := next != "" && a.Spec.Better(next, owner)
	_, listed := a.Spec.Priority(owner)
	switch {
	case rec.First != policy.FirstNone:
		return CauseRestarted
	case listed && !m.candidate(a, owner):
		return CauseLeaving
	case m.live(rec.Next):
		return CauseHandOver
	case rec.Phase == policy.PhaseStarting:
		return CauseStarting
	case !listed:
		return CauseChanged // the owner was in the list when it claimed the app
	case better && a.Spec.Takeover == policy.Never:
		return CauseNever
	case better && a.Spec.Takeover != policy.Exclusive:
		return CauseNewer
	case better && rec.Pinned:
		return CausePinned
	case better && a.respecified():
		return CauseChanged
	case better:
		return CauseHandOver
	case m.hasEqual(a, owner):
		return CauseEqual
	}
	return CauseBest
}

// hasEqual reports whether another node with the owner's priority could run the app.
func (m *Machine) hasEqual(a *app, owner node.Name) bool {
	return slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool {
		return n != owner && !a.Spec.Better(n, owner) && !a.Spec.Better(owner, n) && m.candidate(a, n)
	})
}

// causeFree is cause for an app that has no owner, or a dead one.
func (m *Machine) causeFree(a *app, next node.Name) Cause {
	rec := a.rec
	dead := !rec.Owner.Empty() && rec.First == policy.FirstNone
	switch {
	case len(m.startedOn(a)) == 0:
		return CauseUnstarted
	case m.allFailed(a):
		return CauseFailed
	case dead && a.Spec.Timeout == policy.Infinite && !m.timeoutOver(a):
		return CauseInfinite
	case dead && !m.timeoutOver(a):
		return CauseTimeout
	case m.awaitedFirst(a, next):
		return CauseAwaited
	case next == "":
		return CauseNobody
	case m.live(rec.Next) && rec.Next.Node != next:
		return CauseReserved
	}
	return CauseClaiming
}

// awaitedFirst reports whether a first start waits for a better node that is up and permitted, but
// where the app is not started. awaitsStart answers this for a claim by this node, awaitedFirst for
// the whole cluster.
func (m *Machine) awaitedFirst(a *app, next node.Name) bool {
	return a.rec.First == policy.FirstWait && slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool {
		if next != "" && !a.Spec.Better(n, next) {
			return false
		}
		if n == m.cfg.Self {
			return m.life == lifeUp && a.permitted && !a.started && (a.failed == "" || m.awaitsFailed(a))
		}
		if next != "" && next != m.cfg.Self { // that node decides for whom it waits
			mb := m.memberOf[n]
			return mb != nil && m.mayRun(a, mb) && !mb.apps[a.App].Started
		}
		return m.unstarted(a, n)
	})
}

// standing returns the standing of node n, with an error message if there is one. next is the node
// that should run the app.
func (m *Machine) standing(a *app, n, next node.Name, cause Cause, load weights) (Standing, string) {
	owner := m.liveOwner(a)
	if n == owner {
		return StandingRuns, ""
	}
	if s, why := m.inability(a, n); s != "" {
		return s, why
	}
	if cause == CauseLeaving {
		owner = "" // the owner gives the app up: compare with next
	}
	switch {
	case owner != "" && a.Spec.Better(n, owner):
		return StandingBetter, ""
	case owner != "" && !a.Spec.Better(owner, n):
		return StandingOwner, ""
	case owner != "":
		return StandingPriority, ""
	case n == next:
		return StandingChosen, ""
	case a.Spec.Better(next, n):
		return StandingPriority, ""
	case load[next] < load[n]:
		return StandingWeight, ""
	}
	return StandingName, ""
}
