package machine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// In which state does the status show an app?

// describe returns the status of an app, without what addGroups adds. It returns nil if the status leaves the app out.
func (m *display) describe(a *app, load weights) *status.App {
	if a.dropped && !a.awaitsApply && !m.inUse(a) {
		return nil
	}
	if a.dropped && a.run == nil && m.localCopy(a) != "" { // nodes that booted with new files run it as a local app
		local := *a
		local.Spec = nil
		a = &local
	}
	st := m.appStatus(a)
	st.Cause, st.Candidates = m.explain(a, load)
	m.addCrashes(a, &st)
	m.addBlocked(a, &st)
	m.showReadiness(a, &st)
	if where, pid := m.stuckProcess(a); pid != 0 {
		st.State, st.Cause, st.Error = status.AppBlocked, status.CauseStuck, describeStuck(where, pid)
	}
	m.addAfter(a, &st)
	m.showUnclean(a, &st)
	m.addData(a, &st)
	m.addAbout(a, &st)
	m.addStandbys(a, &st)
	m.addSince(a, &st)
	if st.Cause == status.CauseProof || st.Cause == status.CauseDamaged {
		if at := m.graceEnds(a); at > m.now {
			st.WaitEnds = m.wallAt(at)
		}
	}
	st.PID = m.reportOf(a, st.Node).PID
	if a.awaitsApply {
		st.Error = notAppliedYet
	}
	m.addOrders(a, &st)
	m.addFrost(a, &st)
	if st.Error != "" {
		st.Fault = cmp.Or(st.Fault, fault.Other)
	} else {
		st.Fault = ""
	}
	st.Wanted, st.Ended, st.BlocksDrain = m.isWanted(a, &st), m.hasEndedByItself(a, &st), m.drainObstacles(a)
	return &st
}

func (m *display) appStatus(a *app) status.App {
	s := status.App{
		Name: a.App, State: status.AppStopped, Epoch: a.seen, StartType: policy.StartNormal,
		Permitted: map[node.Name]bool{}, Error: a.fitness.WhyFailed(),
	}
	s.StartedOn = m.startedOn(a)
	if a.Spec == nil {
		s.RunningOn = m.localCopiesUp(a)
		if len(s.RunningOn) > 0 {
			s.State, s.DownOn = status.AppRunning, m.lackingLocalCopy(a, s.RunningOn)
		} else if a.fitness.Failed() {
			s.State = status.AppFailed
		}
		return s
	}
	if s.Error != "" { // a reader does not know which node has answered
		s.Error = fmt.Sprintf("%s: %s", m.cfg.Self, s.Error)
	}
	s.Nodes = a.Spec.Groups
	if a.Spec.Timeout != policy.Infinite {
		s.TimeoutMS = new(a.timeout().Milliseconds())
	}
	for _, n := range a.Spec.Nodes() {
		s.Permitted[n] = m.permittedOn(a, n)
	}
	if a.rec != nil {
		s.Epoch, s.Since = a.rec.Owner.Epoch, a.rec.Since
		if s.StartType = a.rec.StartType; s.StartType != policy.StartNormal { // see noteOrigin
			s.From = a.rec.StartFrom
		}
		s.Error = cmp.Or(a.rec.Error, s.Error)
		if next := a.rec.Next; m.live(next) {
			s.Next = next.Node
		}
	}
	s.State = m.appState(a, len(s.StartedOn) > 0)
	if s.State == status.AppStopped && m.phase == PhaseSyncing && a.Start && !a.isStopped() {
		s.State = status.AppWaiting // --start takes effect when the barrier opens
	}
	s.WaitingFor = a.firstStart.node
	if s.State != status.AppRunning && m.localCopy(a) != "" {
		s.Fault, s.Error = fault.LocalCopy, status.WaitsForLocalCopy(m.localCopy(a))
	} else if on, text := m.foreignMount(a); on != "" && s.State != status.AppRunning {
		s.Fault, s.Error = fault.ForeignMount, status.WaitsForUnmount(on, text)
	}
	switch s.State {
	case status.AppRunning, status.AppStarting, status.AppStopping:
		s.Node = a.rec.Owner.Node
	case status.AppFailed:
		s.Error = m.failures(a)
	case status.AppFailingOver:
		if a.Spec.Timeout != policy.Infinite && !m.timeoutOver(a) {
			s.FailoverAt = policy.Time(int64(m.cfg.Wall()) + a.silence.since.Add(a.timeout()).Sub(m.now).Milliseconds())
		}
	}
	if a.newer {
		s.Error = "its record was " + policy.ByNewer
	}
	if n, epoch := m.runsUnderNewerRecord(a); n != "" {
		s.State, s.Node, s.Epoch = status.AppRunning, n, cmp.Or(epoch, s.Epoch)
	}
	s.Epoch = cmp.Or(m.givenEpoch(a, s.Node), s.Epoch)
	return s
}

// appState derives the state from the record and the heartbeats. The state is never stored.
func (m *display) appState(a *app, startedSomewhere bool) status.AppState {
	rec := a.rec
	switch {
	case rec == nil && startedSomewhere:
		return status.AppWaiting
	case a.isStopped() && m.live(rec.Owner):
		return status.AppStopping
	case rec == nil || a.isStopped():
		return status.AppStopped
	case m.liveOwner(a) != "":
		return m.ownedState(a)
	case !startedSomewhere:
		return status.AppStopped
	case m.allFailed(a) && !m.live(rec.Owner): // a silent owner may still run the app
		return status.AppFailed
	case rec.Owner.Empty() || a.startedAgain() || m.ended(rec.Owner) && m.timeoutOver(a) && !m.anyCandidate(a):
		return status.AppWaiting
	}
	return status.AppFailingOver
}

func (m *display) ownedState(a *app) status.AppState {
	switch {
	case m.ownerRuns(a):
		return status.AppRunning
	case m.isStoppingOn(a, a.rec.Owner.Node), a.startedAgain(), m.keepingOf(a).roundOf(a.rec.Owner.Node).Last:
		return status.AppStopping
	case m.ownerLacksInstance(a) && a.rec.Phase == policy.PhaseRunning && m.live(a.rec.Next): // it has stopped, and the owner is about to release it
		return status.AppStopping
	}
	return status.AppStarting
}

// failures lists every node on which the app failed, with the reason.
func (m *display) failures(a *app) string {
	var out []string
	for _, n := range m.nodesWhere(a, a.fitness.Failed(), func(ab AppHeartbeat) bool { return ab.Unable == status.StandingFailed }) {
		out = append(out, fmt.Sprintf("%s: %s", n, cmp.Or(m.reportOf(a, n).Error, a.fitness.WhyFailed())))
	}
	return strings.Join(out, "; ")
}

// lackingLocalCopy returns the nodes that are up and should run a local app, but don't.
func (m *display) lackingLocalCopy(a *app, runningOn []node.Name) []node.Name {
	wanted := func(ab AppHeartbeat) bool { return ab.Started || ab.Crashes.Down && ab.Crashes.Last.Status != 0 }
	here := wanted(AppHeartbeat{Started: a.started, Crashes: CrashReport{Last: a.crashes.Summary().Last, Down: a.crashes.Summary().Down}})
	return slices.DeleteFunc(m.nodesWhere(a, here, wanted), func(n node.Name) bool {
		return slices.Contains(runningOn, n) || !m.permittedOn(a, n) || m.isDrained(n)
	})
}

// givenEpoch returns the epoch that the instance on node n got at its start, or 0 if that is unknown. The
// app's record has a higher epoch if it was repaired while the instance ran.
func (m *display) givenEpoch(a *app, n node.Name) policy.Epoch {
	if n == m.cfg.Self && a.run != nil {
		return a.run.epoch
	}
	if ab := a.reportBy(n); m.memberOf[n].isUp() && !ab.Ending {
		return cmp.Or(ab.Given, ab.Run)
	}
	return 0
}

// isWanted reports whether the app should run: it is started, and no operator has stopped it. An app that
// has ended by itself is still wanted, unless it ended without an error.
func (m *display) isWanted(a *app, s *status.App) bool {
	o, failed := m.runOrder(a), s.LastExit != nil && s.LastExit.Status != 0 && s.Cause == status.CauseEnded
	switch {
	case o.Is(policy.OrderStop) || a.dropped:
		return false
	case failed || s.State == status.AppFailed:
		return true
	case a.Spec == nil:
		return len(s.StartedOn) > 0 || o.Is(policy.OrderStart) && s.LastExit == nil && a.followed != o.Serial
	case m.head(a).rec == nil:
		return len(s.StartedOn) > 0
	}
	rec := m.head(a).rec
	return rec.Want == policy.WantRun || rec.Error != ""
}

// hasEndedByItself reports whether the app is stopped although no operator has stopped it. For a distributed
// app the record says so, because a node forgets its crash reports when it restarts.
func (m *display) hasEndedByItself(a *app, s *status.App) bool {
	if s.State != status.AppStopped || m.isOrderedToStop(a) || s.StoppedBy != "" {
		return false
	}
	return s.Cause == status.CauseEnded || a.isStopped() && a.rec.Finished != 0 && a.rec.Finished == a.rec.Owner.Epoch
}

// mayFailOverHere reports whether this node may be about to start the app in place of another node.
func (m *display) mayFailOverHere(a *app, s *status.App) bool {
	if a.run != nil {
		return a.failover.ordered != 0 // its program does not run yet
	}
	return s.State == status.AppFailingOver && s.TimeoutMS != nil && a.listed(m.cfg.Self) || s.State == status.AppStarting && s.Node == m.cfg.Self
}
