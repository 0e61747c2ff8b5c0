package machine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// A local app has no lease, so a silent node may still run it. It must never run at the same time
// as a distributed app of the same name. Two rules ensure that. Both use the mirror, the node's copy
// of the records:
//   - A node announces a local app in its session record. It starts the app when its mirror has
//     that record, and the app is still local.
//   - A node claims an app when its mirror has the specification, and no node announces the app.
//
// The store orders the announcement and the specification, so one of the two nodes sees both.

// local is the part of an app's state that only local apps use.
type local struct {
	announced uint64       // Seq of the session record that first announced the app; 0: not announced now
	admitted  bool         // the app has run since it was started here: it may restart without the store
	restartAt Instant      // no restart before this time
	pending   *policy.Spec // the app's entry in the specification: it becomes distributed as soon as it has stopped here
}

// decideLocal starts and stops a local app. Such an app runs on every node where it is started,
// without a claim.
func (m *Machine) decideLocal(a *app) {
	a.admitted = a.admitted && (a.started || a.run != nil)
	if a.fitness.Failed() && a.started && a.retriesLocally() && m.passed(a.fitness.RetryAt()) {
		m.heartbeat.changed = a.fitness.Retrying() || m.heartbeat.changed
	}
	unable, _ := m.obstacle(a)
	want := a.started && a.pending == nil && unable == "" && m.phase == PhaseUp
	switch {
	case a.run == nil && want && !a.admitted && m.awaitedApp(a) != nil:
	case a.run == nil && want && (a.admitted || m.admits(a)) && m.passed(a.restartAt):
		a.admitted = true
		m.start(a, &claim{startType: policy.StartNormal}, nil, false)
	case a.run != nil && !want:
		m.stop(a, "stopped")
	case a.run != nil && a.run.restart != "":
		m.stop(a, a.run.restart)
	case m.startOverdue(a):
		m.killAs(runTimedOut, a, a.startTooLong(a.run))
	case a.run == nil && a.pending != nil:
		m.distribute(a)
	}
}

// retriesLocally reports whether a local app that has failed starts again after its pause. It has no
// next node, so the same node tries again.
func (a *app) retriesLocally() bool {
	return a.boot == bootHolds || a.onCrashLoop() == policy.CrashNextNode
}

func (m *Machine) localEnded(a *app, e *runEnd) {
	switch {
	case e.stopped():
	case e.reruns:
		a.restartAt = m.now
	case e.couldNotStart() && a.restartAt != 0: // a restart that failed counts as a crash
		if a.restartAt = m.countCrash(a, e); e.followUp == restartHere {
			return
		}
		a.started = a.started && a.onCrashLoop() != policy.CrashStop
	case e.couldNotStart():
		m.failedHere(a, e.failure(m.now))
	case a.isCrash(*e):
		if a.restartAt = m.countCrash(a, e); e.followUp != noRestart {
			return
		}
		fallthrough
	default:
		a.started = false
		if e.duringStart {
			m.refuseCalls(a, VerbStart, &Refusal{RefuseFailed, e.text()})
		}
	}
	if a.endsNode(*e) {
		m.exitNode(a, e.text())
	}
}

// distribute turns a local app into a distributed one, after it has stopped here.
func (m *Machine) distribute(a *app) {
	if a.run != nil {
		return
	}
	a.setSpec(a.pending)
	a.pending = nil
	a.fitness.RoleChanged()
	if a.started && !m.cfg.Hidden {
		a.order = orderStart
	}
	if c, found := m.undistributedRecords[a.App]; found {
		delete(m.undistributedRecords, a.App)
		m.learnApp(c)
	}
	m.markChanged()
}

// keepUndistributed keeps the newest record of an app that is not distributed here: a later
// specification may add the app.
func (m *Machine) keepUndistributed(c policy.Record) {
	name := policy.App(c.Key.Name)
	if old, known := m.undistributedRecords[name]; !known || c.Rev > old.Rev {
		m.undistributedRecords[name] = c
	}
	if a := m.appOf[name]; a != nil && a.unusable(c) == "" && c.App.High > a.seen {
		m.noteEpoch(a, c.App.High) // the bucket may be lost before the app is distributed again
		m.touch(a)
	}
}

// anyBecomesDistributed reports whether an app still runs here as a local one and will become distributed.
func (m *Machine) anyBecomesDistributed() bool {
	return slices.ContainsFunc(m.agenda.apps, func(a *app) bool { return a.pending != nil })
}

// cutOff reports whether this node may have missed a change of the specification. Such a node refuses to
// start a local app, but a start from its boot options waits instead.
func (m *facts) cutOff() bool {
	return m.spec.adopted > 0 && (m.spec.newer || m.cannotReadStore() || m.lease.Lapsed() || m.lease.EverLost() && m.lease.Session() == "")
}

// notAdmittedInTime reports whether a command has timed out waiting for a local app's first start.
func (m *facts) notAdmittedInTime(c *call) bool {
	return c.app.Spec == nil && !c.app.admitted && !c.AtBoot && m.awaitedApp(c.app) == nil && m.passed(c.at.Add(commandTimeout))
}

// announces reports whether this node's next session record should list the app as a local app that may
// run here.
func (m *facts) announces(a *app) bool {
	if a.Spec != nil {
		return false
	}
	return a.run != nil || a.started && (a.announced > 0 || a.permitted && m.spec.inForce() && m.bucket.lost == "")
}

// announcementDue reports whether the latest session record names other local apps than it should.
func (m *Machine) announcementDue() bool {
	return slices.ContainsFunc(m.agenda.apps, func(a *app) bool { return m.announces(a) != (a.announced > 0) })
}

// announceLocalApps returns the local apps for the session record that this node is about to write.
func (m *Machine) announceLocalApps() string {
	var names []string
	for _, a := range m.apps {
		if !m.announces(a) {
			a.announced, a.admitted = 0, false
			continue
		}
		a.announced = cmp.Or(a.announced, m.lease.Writes())
		names = append(names, string(a.App))
	}
	return strings.Join(names, " ")
}

// mustWithdraw reports whether this node must close its session before it exits, because its session
// record lists local apps. Otherwise other nodes would assume that those apps still run.
func (m *facts) mustWithdraw() bool { return len(m.self.local) > 0 && m.mayWrite() }

// admits reports whether a local app may make its first start here. The node's session record must list
// the app, and no node may still treat the app as distributed.
func (m *Machine) admits(a *app) bool {
	if m.cfg.Hidden { // a hidden node has no session record
		return m.spec.settled() && !m.cutOff()
	}
	own := m.bucket.mirror[m.self.key].Node
	if a.announced == 0 || own == nil || own.Session != m.lease.Session() || own.Seq < a.announced {
		m.collector.awaitChange()
		return false
	}
	return m.mayWriteApps() && m.spec.inForce() && m.spec.readable() && !m.mayRunDistributed(a)
}

// mayRunDistributed reports whether another node may still treat a local app as distributed: that node
// owns the app, or has not adopted the current specification. The second reason expires. A node that lags
// for so long can't read the store or has lost its lease, so it can't claim the app.
func (m *Machine) mayRunDistributed(a *app) bool {
	if rec := m.undistributedRecords[a.App].App; rec != nil && m.live(rec.Owner) {
		m.collector.awaitChange()
		return true
	}
	behind := func(mb *member) bool {
		acts := mb.liveSession() != nil || mb.isUp() && !mb.heartbeat.Hidden && mb.heartbeat.Spec > 0
		return acts && (!mb.heartbeat.Identity.Same(m.bucket.identity) || mb.heartbeat.Spec < m.spec.adopted)
	}
	return m.anyMember(behind) && !m.passed(m.spec.since.Add(2*m.lease.Quarantine()+m.cfg.Lease.Grace))
}

// mayRunLocally reports whether a node may run a local copy of an app that is distributed here.
func (m *facts) mayRunLocally(a *app) bool {
	// Until the mirror has caught up with the specification and with this node's registration, it may
	// lack a session record that lists the app as local.
	if m.bucket.seq < m.spec.adopted || m.bucket.seq < m.lease.FirstRev() {
		m.collector.awaitChange()
		return true
	}
	return !m.spec.inForce() || m.localCopy(a) != "" || m.heldByRemark(a)
}

// localCopy returns a node whose local copy of a distributed app is not known to be gone.
func (m *facts) localCopy(a *app) node.Name {
	runs := m.anyReport(a, func(_ *member, ab *AppHeartbeat) bool { return ab.Running })
	for _, mb := range m.members {
		if (runs || len(mb.local) > 0) && m.hasLocal(mb, a.App, a.reportBy(mb.name)) {
			return mb.name
		}
	}
	return m.earlierCopy(a)
}

// hasLocal reports whether a node may run the app as a local one. For a hidden node, only its
// heartbeats say so.
func (m *facts) hasLocal(mb *member, name policy.App, said AppHeartbeat) bool {
	if !slices.Contains(mb.local, string(name)) {
		return said.Running && (mb.isUp() || mb.heartbeat.Hidden) && !m.isForgotten(mb)
	}
	if m.isForgotten(mb) {
		return false
	}
	// The node's session record lists the app, but a node with a broken disk may never update that
	// record. A node that has seen its session end starts no new local app, so its heartbeat can be
	// trusted instead.
	if mb.liveSession() == nil && mb.readable() && mb.heartbeat.Identity.Same(m.bucket.identity) && mb.heartbeat.Seq >= mb.rev {
		return said.Running || said.Started && mb.process == mb.localBy
	}
	return true
}

// refuseLocal refuses to make an app distributed while a silent node may still run it as a local
// one. Otherwise the app would be stuck: no node may claim it while a local copy may run.
func (m *Machine) refuseLocal(name policy.App) *Refusal {
	if m.spec.current.Spec(name) != nil {
		return nil
	}
	for _, mb := range m.members {
		if !mb.isUp() && m.hasLocal(mb, name, mb.saidAbout(name)) {
			return refuse(RefuseInUse, "%s does not answer and may still run %s as a local app. Bring that node back. If it is gone for good, run: regent forget %[1]s", mb.name, name)
		}
	}
	return nil
}

// localApps returns the local apps of a session record that may still run. Local apps outlive the lease,
// so they are included until their processes are known to be gone.
func localApps(rec *policy.SessionRecord) []string {
	if rec.State == policy.SessionClosed || rec.State == policy.SessionDead {
		return nil
	}
	return strings.Fields(rec.Local)
}
