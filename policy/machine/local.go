package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// local is what only matters for an app that is local, or was.
type local struct {
	ranLocally     bool            // this process has run it, so the others have heard of that
	restartAt      Instant         // no restart before this time
	pending        *policy.Spec    // the app's entry in the specification: it becomes distributed as soon as it has stopped here
	distributedRev policy.Revision // revision that made the app distributed; until all nodes use it, one may still run the app as a local one
}

// decideLocal starts and stops a local app. Such an app runs on every node where it is started,
// without a claim.
func (m *Machine) decideLocal(a *app) {
	unable, _ := m.unableEvenIfTold(a)
	// Until this node knows the cluster's specification, the app may turn out to be distributed.
	want := a.started && a.pending == nil && unable == "" && m.life == lifeUp && (m.spec.settled() || a.run != nil)
	switch {
	case a.run == nil && want && (a.ranLocally || !m.cutOff()) && m.passed(a.restartAt):
		a.ranLocally = true
		r := m.newRun(a)
		m.recordRun(a, r, audit.AppStarting, string(policy.StartNormal))
		m.do(StartApp{Run: r.id, App: a.App, Kind: policy.StartNormal})
	case a.run != nil && !want:
		m.stop(a, "stopped")
	case a.run == nil && a.pending != nil:
		m.distribute(a)
	}
}

func (m *Machine) localOver(a *app, e ended) {
	switch {
	case e.stopped:
	case e.failed:
		a.failed = e.reason
		m.localEnds(a, e)
	default:
		if wait, again := a.crashes.restartIn(m.now, a.Restart); again && (!e.normal || a.kind == policy.Permanent) {
			a.restartAt = m.now.Add(wait)
			return
		}
		a.started = false
		m.localEnds(a, e)
	}
}

func (m *Machine) localEnds(a *app, e ended) {
	if a.endsNode(e) {
		m.beginClose(exitApp, fmt.Sprintf("%s app %s terminated: %s", a.kind, a.App, e.reason))
	}
}

// distribute turns a local app into a distributed one, after it has stopped here.
func (m *Machine) distribute(a *app) {
	if a.run != nil {
		return
	}
	a.Spec, a.pending, a.failed = a.pending, nil, ""
	if a.started && !m.cfg.Hidden {
		a.order = orderStart
	}
	a.looked = m.bucket.ready
	if c, found := m.undistributedRecords[a.App]; found {
		delete(m.undistributedRecords, a.App)
		m.learnApp(c)
	}
	m.beats.changed = true
	m.markDirty()
}

// keepUndistributed keeps the newest record of an app that is not distributed here: a later
// specification may add the app.
func (m *Machine) keepUndistributed(c policy.Cell) {
	name := policy.App(c.Key.Name)
	if old, known := m.undistributedRecords[name]; !known || c.Rev > old.Rev {
		m.undistributedRecords[name] = c
	}
}

// undistributed reports whether an app still runs here as a local one and will become distributed.
func (m *Machine) undistributed() bool {
	return slices.ContainsFunc(m.apps, func(a *app) bool { return a.pending != nil })
}

// cutOff reports whether this node may have missed a change of the specification. Such a node
// refuses to start a local app.
func (m *Machine) cutOff() bool {
	return m.spec.adopted > 0 && (m.spec.newer || m.blind() || m.session.fenced && m.session.id == "")
}

// wasLocal reports whether another node may still run the app as a local one: it does not use the
// new specification yet, or is still stopping the app. A node that stays behind for long is cut off.
// It only counts if the app is started there.
func (m *Machine) wasLocal(a *app) bool {
	if a.distributedRev == 0 {
		return false
	}
	for _, mb := range m.members {
		said := mb.apps[a.App]
		if said.Running && !mb.gone() || mb.behind(a.distributedRev) && (said.Started || !m.passed(m.spec.since.Add(m.quarantine()))) {
			return true
		}
	}
	a.distributedRev = 0
	return false
}

// localCopy returns a node whose local copy of a distributed app is not known to be gone. A node
// that has started since the change of the specification knows that only from heartbeats.
func (m *Machine) localCopy(a *app) node.Name {
	for _, mb := range m.members {
		if mb.apps[a.App].Running && !mb.gone() {
			return mb.name
		}
	}
	return ""
}

// refuseLocal refuses to make an app distributed while a silent node may still run it as a local
// one. Local apps don't stop at the end of a lease, so only proof that the node's processes are gone
// is enough.
func (m *Machine) refuseLocal(name policy.App) *Refusal {
	if m.spec.current.Spec(name) != nil {
		return nil
	}
	localHere := m.appOf[name] != nil && (m.appOf[name].Spec == nil || m.appOf[name].dropped)
	for _, mb := range m.members {
		if rec := mb.cell.Node; !mb.present() && !mb.gone() && (mb.apps[name].Started || localHere && !mb.known && rec != nil) {
			return &Refusal{RefuseInUse, fmt.Sprintf("%s does not answer and may still run %s as a local app. Bring that node back first", mb.name, name)}
		}
	}
	return nil
}

// gone reports whether a node is down, and all its processes are proved to be gone.
func (mb *member) gone() bool {
	rec := mb.cell.Node
	return !mb.present() && rec != nil && !mb.newer && (rec.State == policy.SessionClosed || rec.State == policy.SessionDead)
}
