package machine

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// What do "regent start APP" and "regent stop APP" do? Both write an order (order.go), which has two effects:
//
//  1. Each node starts or stops the app for itself (followOrder). It does so again after each boot.
//  2. Some node changes the app's record, and notes the order's serial there (carryOutOrder). That happens
//     once. So a boot does not start an app again that has ended by itself.
//
// A stop is done only when the app's record has its serial. After that, even a node that has not read the
// stop can't start the app. That node must read the app's record first, finds the serial, and waits (mayWant).

// runOrder returns the latest start or stop of the app in the whole cluster, or nil.
func (m *facts) runOrder(a *app) *policy.Order {
	if service := m.serviceOf(a); service != nil && !m.isStoppedAlone(a) {
		a = service[0]
	}
	return m.groupOrder(a, policy.KeyRun)
}

func (m *facts) isOrderedToStop(a *app) bool { return m.runOrder(a).Is(policy.OrderStop) }

// followOrder makes this node a standby of the app after a start, and stops the app here after a stop.
func (m *Machine) followOrder(a *app) {
	if i, found := m.findOrder(policy.Key{Kind: policy.KeyRun, Name: string(a.App)}); found && m.orders[i].isUnknown() && m.mayHaveBeenStopped(a) {
		m.assumeOrder(m.orders[i], policy.OrderStop)
	}
	o := m.runOrder(a)
	if m.spec.inForce() {
		m.completeGroupStop(a, o)
	} else if !m.spec.settled() { // the cluster may not have the group that this node's file has
		o = orderAbout(&m.facts, policy.KeyRun, a.App)
	}
	if o == nil || m.phase != PhaseUp || a.dropped || m.follows(a) {
		return
	}
	switch {
	case o.Is(policy.OrderStop) && (a.started || a.order.starts()):
		m.followStop(a, o)
	case o.Is(policy.OrderStart) && !m.hasFollowed(a, o) && m.mayBeOrderedToStart(a) && !m.wasForOneCopy(a, o):
		m.followStart(a, o)
	}
}

// mayHaveBeenStopped reports whether the app's damaged order may be a stop. A local app has no record that tells.
func (m *facts) mayHaveBeenStopped(a *app) bool {
	return a.Spec == nil && m.spec.settled() || m.carriedOut(a) > 0 && a.isStopped()
}

// groupWriteMax is how long the node of a command gets to write a stop for all members of a group.
const groupWriteMax = 2 * time.Second

// completeGroupStop gives a member the stop of its group, if the node of the command has not done so. That node
// may have died. The member must stay stopped when it leaves the group.
func (m *Machine) completeGroupStop(a *app, o *policy.Order) {
	if own := orderAbout(&m.facts, policy.KeyRun, a.App); !o.Is(policy.OrderStop) || own != nil && own.Serial >= o.Serial {
		return
	}
	if m.passed(m.orderRecord(o.Key()).since.Add(groupWriteMax)) {
		stop := *o
		stop.Name = string(a.App)
		m.orderRecord(stop.Key()).last = &stop // decideOrders writes it
		m.markDirty()
	}
}

// hasFollowed reports whether this node has followed the order. The app's group may have changed since then.
func (m *facts) hasFollowed(a *app, o *policy.Order) bool {
	return slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool { return b.followed == o.Serial })
}

// followMissedStop stops a local app if this node was cut off during a stop, and a start on another node has
// already replaced that stop in the store.
func (m *Machine) followMissedStop(a *app, was, o *policy.Order) {
	sinceBoot := was != nil || m.cfg.Wall().Sub(o.At) < m.now.Sub(m.born)
	missed := o.Is(policy.OrderUnstop) && !was.Is(policy.OrderStop) && (was == nil || was.ID != o.ID)
	if missed && sinceBoot && a.Spec == nil && a.started && m.spec.settled() && o.Node != m.cfg.Self {
		a.intent = nil
		m.stopHere(a, &Refusal{RefuseStopped, string(a.App)})
	}
}

// wasForOneCopy reports whether a local app was still distributed when it got this start.
func (m *Machine) wasForOneCopy(a *app, start *policy.Order) bool {
	old := m.undistributedRecords[a.App].App
	return a.Spec == nil && old != nil && old.Order == start.Serial
}

func (m *facts) mayBeOrderedToStart(a *app) bool {
	return !m.cfg.Hidden && m.spec.settled() && m.undefined(a) == nil && (a.Spec == nil || a.listed(m.cfg.Self))
}

// isNews reports whether this node was a part of the cluster when the app's order was given.
func (m *facts) isNews(a *app) bool {
	return m.lease.Session() != "" && m.recordOfOrder(policy.Key{Kind: policy.KeyRun, Name: m.runOrder(a).Name}).rev > m.lease.FirstRev()
}

func (m *Machine) followStart(a *app, o *policy.Order) {
	news := m.isNews(a)
	for _, b := range m.groupOrSelf(a) {
		b.followed = o.Serial
	}
	if news && a.order == orderStop {
		a.order = orderNone
	}
	if !a.started || news && a.hasFailedHere() {
		if news { // only an operator's command clears a failure, or skips the failover timeout
			a.fitness.Commanded()
			a.noteOwnerDown()
		}
		a.started, a.restartType, a.restartAt = true, a.Type, 0
		m.beginAnew(a)
		a.noteReturn()
	}
	if b := m.findApp(policy.App(cmp.Or(o.Member, o.Name))); b != nil && o.Type != "" {
		b.restartType = o.Type
	}
	m.markChanged()
}

// followAsNewStandby follows an earlier start when a new specification adds this node to the app's list,
// or a reload gives this node the app's command. Neither is a start command: the app stays where an operator
// or an older specification has placed it, and no failover timeout is skipped.
func (m *Machine) followAsNewStandby(a *app) {
	take, atStart := a.take, a.silence.atStart
	m.followOrder(a)
	a.take, a.silence.atStart, a.noTakeoverIn = take, atStart, m.lease.Session()
}

func (m *Machine) followStop(a *app, o *policy.Order) {
	refusal := refuseStopped(a, o)
	if justBooted := a.followed == 0 && !m.isNews(a) && !m.lease.EverLost(); justBooted && a.boot == bootHolds {
		m.emit(audit.Event{Type: audit.Command, App: a.App, Node: m.cfg.Self, Warning: true, Detail: "--start and -eval don't end a stop: " + refusal.Reason})
	}
	a.followed, a.intent = o.Serial, nil
	m.stopHere(a, refusal)
}

func refuseStopped(a *app, o *policy.Order) *Refusal {
	return refuse(RefuseStopped, "%s. To start it, run: regent start %s", o.Sentence(nil), a.App)
}

// startDespiteStop handles a start on this node alone, of an app that is stopped in the whole cluster. An
// operator's command first ends the stop. A start by a program or a boot option is refused.
func (m *Machine) startDespiteStop(a *app, c *call) *Refusal {
	if c.By == "" {
		return refuseStopped(a, m.runOrder(a))
	}
	m.queueOrder(c, policy.Order{Verb: policy.OrderUnstop, Name: string(a.App), By: c.By})
	return nil
}

func (m *facts) refuseStartOnBarredNode(a *app) *Refusal {
	why := "is drained"
	if !a.permitted {
		why = "has no permission"
	} else if !m.isDrained(m.cfg.Self) {
		return nil
	}
	return refuse(RefuseNowhere, "%s %s, so %s stays stopped. To start it on another node, run: regent start %[3]s", m.cfg.Self, why, a.App)
}

// continueStart begins the start on this node when the stop has ended.
func (m *Machine) continueStart(c *call) (bool, *Refusal) {
	if len(c.unwritten) > 0 {
		return m.orderResult(c)
	}
	c.remove()
	c.orderCall, c.By = orderCall{}, "" // without By, startDespiteStop refuses if somebody has stopped the app again
	refusal := m.begin(c)
	*c.list = append(*c.list, c)
	return refusal != nil, refusal
}

// mayWant reports whether this node may write that the app should run, after a start on this node alone.
func (m *facts) mayWant(a *app) bool {
	o := cmp.Or(m.runOrder(a), &policy.Order{})
	if m.carriedOut(a) > o.Serial && m.bucket.seq < a.rev { // the mirror may lack a stop
		m.collector.awaitChange()
		return false
	}
	return !o.Is(policy.OrderStop)
}

// carriedOut returns the serial of the last order in the app's record, or 0.
func (m *facts) carriedOut(a *app) int64 {
	if a.rec == nil || policy.ImpossibleSerial(a.rec.Order, m.cfg.Wall()) {
		return 0
	}
	return a.rec.Order
}

// orderIsDue reports whether this node should carry the app's start or stop into the app's record. A stop
// is also due if an older regent has undone it.
func (m *facts) orderIsDue(a *app) bool {
	o := m.runOrder(a)
	if o == nil || o.Is(policy.OrderUnstop) || a.dropped || m.follows(a) || !a.listed(m.cfg.Self) && o.Node != m.cfg.Self && !m.owns(a) {
		return false
	}
	if a.rec == nil {
		return m.neverRecorded(a)
	}
	return m.carriedOut(a) < o.Serial || a.rec.Order == o.Serial && o.Is(policy.OrderStop) && !a.isStopped()
}

func (m *Machine) carryOutOrder(a *app) {
	o := m.runOrder(a)
	if o.Is(policy.OrderStart) && m.endedHere(a) && !a.isStopped() {
		m.decideOwned(a) // record the instance's exit first: later, that write would undo this start
		return
	}
	m.write(a, OpFollow, func(rec *policy.AppRecord) {
		rec.Order = o.Serial
		switch {
		case o.Is(policy.OrderStop), m.isUsedUp(a, o):
			m.stopInto(a, rec)
		case a.rec == nil || a.isStopped():
			startAfresh(rec, policy.FirstWait)
			rec.Want, rec.Since = policy.WantRun, m.cfg.Wall()
		}
	})
}

// isUsedUp reports whether a member has carried out the start before it joined the group, and has stopped since.
func (m *facts) isUsedUp(a *app, start *policy.Order) bool {
	stopped := func(b *app) bool { return m.carriedOut(b) >= start.Serial && b.isStopped() }
	return (a.rec == nil || a.isStopped()) && slices.ContainsFunc(m.later(a), stopped)
}

// refuseClusterStart refuses a start if no node that is up has a command for the app, or if the app needs
// one that is not started.
func (m *facts) refuseClusterStart(a *app) *Refusal {
	if a.Spec == nil {
		return cmp.Or(m.undefined(a), m.refuseEarlyStart(a), m.refuseNeverStartedDependency(a))
	}
	var without []node.Name
	for _, n := range a.Spec.Nodes() {
		switch why, _ := m.whyUnable(a, n, status.StandingUnstarted); why {
		case status.StandingUndefined:
			without = append(without, n)
		case status.StandingAbsent:
		default:
			return cmp.Or(m.refuseEarlyStart(a), m.refuseNeverStartedDependency(a))
		}
	}
	if len(without) == 0 {
		return nil
	}
	return refuse(RefuseUndefined, "%s has no command on %s. Add the command under apps in the configuration, then run: regent apply FILE", a.App, status.Join(without, ", "))
}

// clusterStartResult reports whether the app runs, or waiting longer is pointless. All nodes that are up
// have followed the order.
func (m *Machine) clusterStartResult(a *app, c *call) (bool, *Refusal) {
	if a.Spec == nil {
		return m.localStartResult(a)
	}
	if service := m.serviceOf(a); service != nil {
		return m.jobStartResult(a, service[0])
	}
	switch rec := a.rec; {
	case a.newer:
		return true, &Refusal{RefuseGivenUp, "the record was " + policy.ByNewer}
	case rec == nil && m.anyMayRun(a), rec != nil && m.carriedOut(a) < c.order.Serial:
		return false, nil
	case a.isStopped() && rec.Error != "":
		return true, &Refusal{RefuseFailed, rec.Error}
	case a.isStopped():
		return !m.live(rec.Owner), nil // the app has run and ended
	case m.isRunning(a) && !a.startedAgain():
		if m.liveOwner(a) == "" || m.live(rec.Next) || m.awaitsTakeover(a, c) || m.awaitsJobStarts(a) {
			return false, nil
		}
		return m.membersResult(c)
	case rec != nil && m.failedEverywhere(a, c):
		return true, &Refusal{RefuseFailed, rec.Error}
	case m.liveOwner(a) != "":
		return false, nil
	case m.refuseWaitForDependency(a) != nil:
		return true, m.refuseWaitForDependency(a)
	case m.onlyCopiesCouldRun(a):
		return m.startOnCopyResult(a, c)
	case !m.anyMayRun(a), m.awaitsReturn(a):
		return true, refuse(RefuseNowhere, "%s is started, and runs as soon as a node can run it. See: regent why %[1]s", a.App)
	}
	return false, nil
}

// awaitsTakeover reports whether a better node is about to ask for the app, now that it is started there.
func (m *facts) awaitsTakeover(a *app, c *call) bool {
	stays := a.order != orderStop && !m.mustLeave(a, a.rec.Owner.Node)
	return m.knowsRecordOf(a) && stays && m.betterNodeWillAsk(a, m.chosen(a, m.countWeights())) && !m.passed(c.at.Add(m.cfg.Lease.TTL))
}

// anyMayRun reports whether some node can run the app now, or as soon as it has joined the cluster.
func (m *facts) anyMayRun(a *app) bool {
	return m.anyCandidate(a, status.StandingNoSession, status.StandingUnchecked)
}

// localStartResult waits until each copy of a local app is up or has failed.
func (m *facts) localStartResult(a *app) (bool, *Refusal) {
	var failure *Refusal
	for _, n := range m.nodesThatAreUp() {
		r := m.reportOf(a, n)
		up := r.Running && !r.Ending
		if n == m.cfg.Self {
			r.Crashes, up = m.crashReport(a), a.run.works()
		}
		switch why, text := m.whyUnable(a, n); {
		case up:
		case why == status.StandingFailed, why == status.StandingCleanup:
			failure = refuse(RefuseFailed, "%s: %s", n, text)
		case why == status.StandingUnstarted && r.Crashes.Down && r.Crashes.Last.Status != 0:
			failure = refuse(RefuseFailed, "%s: %s", n, r.Crashes.Last.Reason)
		case why == "" && m.refuseWaitForDependency(a) != nil:
			return true, m.refuseWaitForDependency(a)
		case why == "":
			return false, nil
		}
	}
	return true, failure
}

// isGoneEverywhere reports whether a stop is in the app's record, and the app's processes are gone. For a
// local app, that is known only of the nodes that are up.
func (m *facts) isGoneEverywhere(a *app) bool {
	if a.Spec == nil {
		return len(m.nodesWhere(a, a.run != nil, func(ab AppHeartbeat) bool { return ab.Running })) == 0
	}
	if m.serviceOf(a) != nil {
		return !m.inUse(a) && (a.rec == nil || a.isStopped())
	}
	if a.rec == nil {
		return !m.neverRecorded(a) && a.missing != 0 && m.outlived(a.missing, a.rev) && !m.inUse(a)
	}
	owned := func(b *app) bool { return b.run != nil || b.rec != nil && m.live(b.rec.Owner) }
	if copyOn := m.memberOf[m.localCopy(a)]; copyOn.isUp() || m.earlierCopy(a) != "" { // the app has just become distributed
		return false
	}
	return m.carriedOut(a) >= m.runOrder(a).Serial && a.isStopped() && !slices.ContainsFunc(m.groupOrSelf(a), owned) && !m.ownsJobs(a)
}
