package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// A drained node gives up its apps, and takes no others. Its local apps stop.
//
// A drain never stops a distributed app that no other node can run, unless the operator forces it. Such a
// drain is refused. If two operators drain the last two nodes at the same moment, both orders are written.
// The app then stays where it is, and moves as soon as it can.
//
// An app that runs nowhere, and is not about to start on the node, has nothing to lose by a drain. It keeps only
// a node that has the only complete data.
//
// An app of whose data the other nodes have only incomplete copies stays too, but does not keep the other apps from moving.

func (m *facts) isDrained(n node.Name) bool {
	return orderAbout(m, policy.KeyDrain, n).Is(policy.OrderDrain)
}

// isDrainedFor reports whether a drain forbids node n to run the app.
func (m *facts) isDrainedFor(a *app, n node.Name) bool {
	if a = m.placer(a); !m.isDrained(n) || n == m.cfg.Self && m.trialHere(a).drained {
		return false
	}
	return a.home() != n || orderAbout(m, policy.KeyDrain, n).Force || m.hadLeft(a, n) || m.hasSettled(n) && m.canLeave(a, n)
}

// hadLeft reports whether node n had released the app before its drain, and keeps nothing of it. Only the records
// decide the order of the two, so the answer is the same after a reset or a reboot.
func (m *facts) hadLeft(a *app, n node.Name) bool {
	drain := m.recordOfOrder(policy.Key{Kind: policy.KeyDrain, Name: string(n)})
	return a.rec.Owner.Empty() && a.rev < drain.rev && !m.hasOnlyData(a, n)
}

// isDownAnyway reports whether the app runs nowhere, and node n is not about to change that.
func (m *facts) isDownAnyway(a *app, n node.Name) bool {
	if a = m.placer(a); a.Spec == nil || a.rec == nil || m.live(a.rec.Owner) || m.hasOnlyData(a, n) {
		return false
	}
	isSoonAble := m.isAble(a, n, status.StandingSyncing, status.StandingNoSession, status.StandingNoRecords, status.StandingUnchecked)
	return !isSoonAble || m.failedOn(a, n) || m.awaitsDownApp(a)
}

// awaitsDownApp reports whether the app waits for a dependency that is not merely on its way to another node.
func (m *facts) awaitsDownApp(a *app) bool {
	b := m.awaitedApp(a)
	if b == nil {
		return false
	}
	if b = m.head(b); b.Spec == nil || b.rec == nil || b.isStopped() {
		return true
	}
	return !m.live(b.rec.Owner) && !m.anyUntried(b)
}

// hasOnlyData reports whether a member of the app's group has last run on the data of node n, and no other node has all of that.
func (m *facts) hasOnlyData(a *app, n node.Name) bool {
	return slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool {
		hasAll := func(other node.Name) bool {
			return other != n && m.dataOn(b, other).State == appdata.Fit && len(m.lostByMove(a, other)) == 0
		}
		isHolder := b.data.Holder == n || m.lastDataOn(b, n).Holder == n
		isStranded := b.strandedHolder() == n
		return isStranded || isHolder && !slices.ContainsFunc(a.Spec.Nodes(), hasAll)
	})
}

// drainSettles is how long a drained node keeps its apps. Another operator may drain another node at
// the same moment. The wait lets this node read that drain before it stops an app that can go nowhere else.
const drainSettles = 300 * time.Millisecond

func (m *facts) hasSettled(drained node.Name) bool {
	i, _ := m.findOrder(policy.Key{Kind: policy.KeyDrain, Name: string(drained)})
	return m.passed(m.orders[i].since.Add(drainSettles))
}

// home returns the node that runs a distributed app, or ran it last. It is empty if the app is stopped,
// or has not run since it was started.
func (a *app) home() node.Name {
	if a.Spec == nil || a.rec == nil || a.isStopped() || a.startedAgain() {
		return ""
	}
	if a.rec.Owner.Empty() {
		return a.rec.From
	}
	return a.rec.Owner.Node
}

// canLeave reports whether the app and all its dependencies (see after.go) can run without node n.
func (m *facts) canLeave(a *app, n node.Name) bool { return m.cannotRunWithout(a, n) == nil }

// cannotRunWithout returns the app itself or one of its dependencies, if that can't run without node n. Otherwise it returns nil.
func (m *facts) cannotRunWithout(a *app, n node.Name, ignore ...status.Standing) *app {
	toStart := []*app{a}
	for i := 0; i < len(toStart); i++ {
		if !m.hasOtherNode(toStart[i], n, ignore...) {
			return toStart[i]
		}
		for _, b := range m.needs(toStart[i]) {
			if m.outCause(b) != nil {
				return b
			}
			switch b = m.head(b); {
			case b.isStopped():
				return b
			case b.home() != n && m.isRunning(b) && !m.isDrained(b.home()): // it stays where it is
			case m.isRunning(b) && m.staysWithData(b, b.home()):
			case b.home() != n && m.isTiedToItsNode(b):
				return b
			case !slices.Contains(toStart, b):
				toStart = append(toStart, b)
			}
		}
	}
	return nil
}

// hasOtherNode reports whether another node than n can run the app, and is not drained.
func (m *facts) hasOtherNode(a *app, n node.Name, ignore ...status.Standing) bool {
	canRun := func(other node.Name) bool { return other != n && !m.isDrained(other) && m.isAble(a, other, ignore...) }
	if a.Spec == nil {
		return slices.ContainsFunc(m.startedOn(a), canRun)
	}
	return !m.heldByRemark(a) && slices.ContainsFunc(a.Spec.Groups, func(group []node.Name) bool { return slices.ContainsFunc(group, canRun) })
}

// isTiedToItsNode reports whether a pause or an infinite failover timeout keeps the app for a node that is down
// or can't run it.
func (m *facts) isTiedToItsNode(a *app) bool {
	home := a.home()
	if home == "" || !a.listed(home) || m.isDrained(home) || m.candidate(a, home) {
		return false
	}
	return m.heldOn(a) != "" || a.Spec.Timeout == policy.Infinite && m.ended(a.rec.Owner)
}

// refuseDrain refuses to drain the last node that can run an app.
func (m *facts) refuseDrain(n node.Name, force bool) *Refusal {
	if force {
		return nil
	}
	var stranded []policy.App
	var first, obstacle *app
	for _, a := range m.apps {
		if b := m.drainObstacle(a, n); b != nil {
			stranded, first, obstacle = append(stranded, a.App), cmp.Or(first, a), cmp.Or(obstacle, b)
		}
	}
	if len(stranded) == 0 {
		return nil
	}
	text := "no other node can run %s, so %s is not drained"
	if m.isDrained(n) {
		text = "%[2]s is drained already, but no other node can run %[1]s"
	}
	text = fmt.Sprintf(text, status.JoinFirst(stranded, 10, ", "), n)
	if obstacle != first {
		text += ". " + m.startsOnlyAfter(first, obstacle, "is not ready, or can't run without "+string(n))
	}
	text += m.lacksOfStandbys(obstacle, n)
	return refuse(RefuseNowhere, "%s. To see why, run: regent why %s. To stop such apps, add --force", text, obstacle.App)
}

// lacksOfStandbys continues a refusal with the nodes, other than owner, that have found that a start of the app would fail.
func (m *facts) lacksOfStandbys(a *app, owner node.Name) (text string) {
	if a.Spec == nil {
		return ""
	}
	for _, n := range status.Except(a.Spec.Nodes(), []node.Name{owner}) {
		why, lack := m.whyUnable(a, n)
		if m.faultOn(a, n, why, lack) == fault.Untried {
			text += fmt.Sprintf(". %s is not ready: %s", n, status.OneLine(lack))
		}
	}
	isStopped := func(b *app) bool { return m.stoppedMember(b) != nil }
	if text != "" && slices.ContainsFunc(m.group(a), isStopped) {
		text += ". A standby needs all members of the group, even stopped ones"
	}
	return text
}

// drainObstacle returns nil if a drain of node n would not stop the app. Otherwise it returns the cause: the app itself, or a dependency.
func (m *facts) drainObstacle(a *app, n node.Name) *app {
	if a.Spec == nil || m.follows(a) || a.rec == nil || a.isStopped() || a.dropped || m.isDownAnyway(a, n) {
		return nil
	}
	owner := m.liveOwner(a)
	staysElsewhere := owner != "" && owner != n && !m.isDrained(owner)
	if a.home() != n && (staysElsewhere || !m.candidate(a, n)) {
		return nil
	}
	if b := m.cannotRunWithout(a, n, status.StandingIncomplete); b != nil {
		return b
	}
	// Refuse while a dependency is still starting, because it may never get ready. But if n is drained
	// already, the dependency may just be moving away from n.
	if owner == n && !m.isDrained(n) {
		return m.awaitedApp(a)
	}
	return nil
}

// noteAppsToMove remembers the apps on a drain's node. They may leave before all nodes have read the order.
// The drain does not answer for an app that was down before, and that no other node is ready to start.
func (m *Machine) noteAppsToMove(c *call) {
	for _, a := range m.apps {
		if a.home() != c.Node || m.follows(a) || slices.Contains(c.moved, a) {
			continue
		}
		if staysDown := m.isDownAnyway(a, c.Node) && (a.rec.Error != "" || !m.canLeave(a, c.Node)); !staysDown {
			c.moved = append(c.moved, a)
		}
	}
}

// drainResult reports whether all apps are proved gone from node n, and run elsewhere if they can.
func (m *facts) drainResult(n node.Name, c *call) (done bool, refusal *Refusal) {
	if mb := m.memberOf[n]; mb != nil && !mb.isUp() && mb.liveSession() != nil { // it may not know of the drain, and claim an app
		return m.passed(c.at.Add(commandTimeout + m.lease.Longest())), refuse(RefuseBehind, "%s renews its lease, but %s can't hear it. To check, run: regent status", n, m.cfg.Self)
	}
	empty := m.hasSettled(n)
	var staying []*app
	for _, a := range m.apps {
		if !m.isDrainedFor(a, n) && m.staysWithData(m.placer(a), n) {
			staying = append(staying, a)
			empty = empty && !m.isJustReleased(m.placer(a))
			continue
		}
		stays := m.hasSettled(n) && !m.isDrainedFor(a, n) && !m.isDownAnyway(a, n)
		if stays && (m.live(m.placer(a).rec.Owner) || m.awaitedApp(m.placer(a)) == nil) {
			return true, refuse(RefuseNowhere, "%s stays on %s, or starts there again, because no other node can run it now. The node is drained, so its apps move as soon as they can. To end that, run: regent undrain %[2]s", a.App, n)
		}
		owns := a.rec != nil && a.rec.Owner.Node == n && m.live(a.rec.Owner)
		r := m.reportOf(a, n)
		runs := n == m.cfg.Self && a.run != nil || r.Running || r.Ending || r.Run != 0
		empty = empty && !owns && !runs
	}
	if !empty {
		return false, nil
	}
	for _, a := range c.moved {
		switch {
		case slices.Contains(staying, a):
		case a.Spec == nil || a.rec == nil || a.isStopped() && a.rec.Error == "" || m.isRunning(a) && m.liveOwner(a) != "":
		case a.rec.Error != "" && !m.live(a.rec.Owner) && (a.isStopped() || !m.anyUntried(a)):
			refusal = refuse(RefuseFailed, "%s has left %s, but could not start elsewhere: %s. To move it back, run: regent undrain %[2]s", a.App, n, a.rec.Error)
		case m.live(a.rec.Owner), m.canLeave(a, n) && !m.isTiedToItsNode(a):
			return false, nil
		case !c.Force:
			refusal = cmp.Or(refusal, refuse(RefuseNowhere, "%s has left %s, but no node can run it now. See: regent why %[1]s", a.App, n))
		}
	}
	return true, cmp.Or(refusal, m.refuseToLeaveData(n, staying))
}

// isJustReleased reports whether the heartbeat that tells of the last copy may still be on its way. The store is often quicker.
// If that copy has failed, the holder claims the app again at once.
func (m *facts) isJustReleased(a *app) bool {
	return a.rec != nil && a.rec.Owner.Empty() && !m.passed(a.since.Add(m.cfg.Lease.TTL))
}

func (m *facts) refuseToLeaveData(n node.Name, staying []*app) *Refusal {
	if len(staying) == 0 {
		return nil
	}
	k := m.keepingOf(staying[0])
	advice := cmp.Or(k.whyBehind(m.bestIncomplete(k.head)), trouble.MoveWithoutLoss(k.copier()))
	cause := "the other nodes have only incomplete copies, so a move would lose data"
	to := m.bestIncomplete(k.head)
	if h := m.strandedOn(k.head, to); h.escaped().IsSet() {
		return refuse(RefuseLosesData, "%s is drained, but keeps %s: %s. %s. %s", n, status.JoinFirst(names(staying), 10, ", "),
			h.wouldLose(to), trouble.ToMendEscape, trouble.ToOverruleEscape("regent drain "+string(n)+" --lose-data"))
	}
	if m.strandedOn(k.head, to).isStranded {
		cause = m.strandedOn(k.head, to).wouldLose(to)
		advice = trouble.MoveWithoutLoss(trouble.ByNobody)
	}
	if m.reportOf(k.head, n).phase == "" {
		advice = fmt.Sprintf("To keep the latest writes, bring %s back", n)
	}
	return refuse(RefuseLosesData, "%s is drained, but keeps %s: %s. %s. To accept the loss, run: regent drain %[1]s --lose-data",
		n, status.JoinFirst(names(staying), 10, ", "), cause, advice)
}

// anyUntried reports whether some node can run the app, and the app has not failed there.
func (m *facts) anyUntried(a *app) bool {
	return slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool { return m.candidate(a, n) && !m.failedOn(a, n) })
}

// drainObstacles has the result of drainObstacle for each node. The status carries it, so that a dry run agrees with the drain.
func (m *facts) drainObstacles(a *app) (all map[node.Name]policy.App) {
	if a.Spec == nil {
		return nil
	}
	for _, n := range append(a.Spec.Nodes(), a.home()) {
		if b := m.drainObstacle(a, n); b != nil && n != "" {
			if all == nil {
				all = map[node.Name]policy.App{}
			}
			all[n] = b.App
		}
	}
	return all
}
