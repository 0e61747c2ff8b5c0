package machine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// What does each feature add to the status of an app? describe and the cache call these functions.

// addCrashes adds the reports of all nodes to the status of an app, and detects the state "backoff".
func (m *display) addCrashes(a *app, s *status.App) {
	var down, crashed, onOwner bool
	var next policy.Time
	add := func(n node.Name, r CrashReport, failure string) {
		s.Restarts += r.Restarts
		s.CrashesRecur = s.CrashesRecur || r.Recurs
		if n == s.Node {
			onOwner = r.Restarts > 0 || r.Recurs
		}
		if old := cmp.Or(s.LastExit, &status.Exit{}); cmp.Or(cmp.Compare(r.Last.Epoch, old.Epoch), cmp.Compare(r.Last.Time, old.Time)) > 0 {
			r.Last.Node = n
			s.LastExit, down = new(r.Last), r.Down && (s.Local() || r.Last.Epoch == s.Epoch)
		}
		if r.Next != 0 && (s.Node == "" || s.Node == n && failure == "") {
			next = min(cmp.Or(next, r.Next), r.Next)
			crashed = crashed || failure == "" || r.Loop
		}
	}
	add(m.cfg.Self, m.crashReport(a), a.fitness.WhyFailed())
	for mb, ab := range m.reporters(a) {
		add(mb.name, ab.Crashes, ab.Error)
	}
	if s.Restarts > 0 || s.CrashesRecur {
		s.CrashesElsewhere = s.Node != "" && !onOwner && s.State == status.AppRunning
	}
	switch {
	case s.State == status.AppStarting && crashed, s.Local() && s.State == status.AppStopped && crashed:
		s.State, s.Cause, s.Node, s.NextAttempt = status.AppBackoff, status.CauseBackoff, "", next
	case s.State == status.AppFailed, s.State == status.AppWaiting && s.Cause == status.CauseNobody:
		if s.NextAttempt = next; crashed {
			s.State = status.AppBackoff
		}
	case s.State == status.AppStopped && down && (s.Local() || s.Cause == status.CauseStopped),
		s.State == status.AppStopped && s.Cause == status.CauseStopped && a.hasEndedNodes() && !m.isOrderedToStop(a): // a node that exits loses its crash reports
		s.Cause = status.CauseEnded
	}
	if s.State == status.AppStopped && down && m.startUndoneOn(a, s.LastExit.Node) && !a.hasErlangDefaults() {
		s.State = status.AppFailed
	}
	if e := s.LastExit; e != nil && (s.State == status.AppBackoff || s.Cause == status.CauseEnded && s.Error == "") {
		s.Error, s.Since = fmt.Sprintf("%s: %s", e.Node, e.Reason), e.Time
	}
}

// addBlocked marks an app as blocked if it looks about to start, but can't run until an operator acts.
func (m *display) addBlocked(a *app, s *status.App) {
	broken := slices.IndexFunc(s.Candidates, func(c status.Candidate) bool {
		return c.Standing == status.StandingDisk || c.Standing == status.StandingNoRecords
	})
	switch {
	case s.State == status.AppStopped && m.phase == PhaseUp && !m.bucket.ready && m.disk.Remembers(): // it may start when the records are read
		s.State, s.Cause = status.AppWaiting, status.CauseStore
	case s.State != status.AppWaiting && s.State != status.AppFailingOver:
	case a.rec != nil && m.cannotReadStore() && !m.lease.Valid(m.now):
		s.State, s.FailoverAt, s.Error = status.AppBlocked, 0, fmt.Sprintf("no quorum: %s can't reach the store", m.cfg.Self)
	case s.Cause == status.CauseNobody && broken >= 0:
		s.State, s.Error = status.AppBlocked, explain.CandidateSentence(s.Candidates[broken])
	}
}

// showReadiness adds the results of checks to the status of an app.
func (m *display) showReadiness(a *app, s *status.App) {
	if a.Spec != nil {
		var unready bool
		if unready, s.Condition = m.readinessOn(a, s.Node); unready && s.State == status.AppRunning {
			s.State, s.Cause = status.AppStarting, status.CauseStarting
		}
		return
	}
	for _, n := range s.StartedOn { // of many copies, the first one with a text is shown
		unready, c := m.readinessOn(a, n)
		if unready && len(s.RunningOn) == 0 {
			s.State = status.AppStarting
		}
		named := func(text string) string {
			if text == "" || len(s.StartedOn) == 1 {
				return text
			}
			return string(n) + ": " + text
		}
		s.StatusText, s.Check = cmp.Or(s.StatusText, named(c.StatusText)), cmp.Or(s.Check, named(c.Check))
		s.Interrupted = c.Interrupted && len(s.StartedOn) == 1
	}
}

// addAfter says in the status of an app that it waits for another one.
func (m *display) addAfter(a *app, s *status.App) {
	s.After = a.After
	due := s.Cause == status.CauseClaiming || s.Cause == status.CauseReserved || a.Spec == nil && s.State == status.AppStopped && len(s.StartedOn) > 0
	switch b := m.awaitedApp(a); {
	case b != nil && due:
		s.State, s.Cause, s.Error = status.AppWaiting, status.CauseAfter, fmt.Sprintf("waits until %s runs. See: regent why %[1]s", b.App)
	case s.Cause != status.CauseHandOver || s.Next != "":
	case b != nil:
		s.Cause, s.Error = status.CauseAfter, fmt.Sprintf("moves to a better node when %s runs. See: regent why %[1]s", b.App)
	case m.movingDependency(a) != nil:
		s.Cause, s.Error = status.CauseAfter, fmt.Sprintf("moves to a better node after %s has moved. See: regent why %[1]s", m.movingDependency(a).App)
	case m.movingDependant(m.head(a)) != nil:
		s.Cause, s.Error = status.CauseAfter, fmt.Sprintf("moves to a better node after %s has moved, because %[1]s needs it to start. See: regent why %[1]s", m.movingDependant(m.head(a)).App)
	}
}

func (m *display) movingDependant(dependency *app) *app {
	if m.needed == nil {
		m.needed = m.movingDependants()
	}
	return m.needed[dependency]
}

// showUnclean shows a failed cleanup, even if the app runs elsewhere or is stopped. The app is blocked
// if no other node can run it, or if an infinite failover timeout keeps it on the node of the failure.
func (m *display) showUnclean(a *app, s *status.App) {
	var failures []string
	var cause fault.Fault
	needed, awaited := false, false
	add := func(n node.Name, unable status.Standing, why string, f fault.Fault) {
		if unable == status.StandingCleanup {
			if fault.OfCleanup(f, why).IsUnmount() {
				cause = fault.Unmount
			}
			failures, needed = append(failures, describeUnclean(a.App, n, why, f)), needed || slices.Contains(s.StartedOn, n)
			awaited = awaited || s.Cause == status.CauseInfinite && n == a.rec.Owner.Node
		}
	}
	if b := m.unclean(a); b == a {
		add(m.cfg.Self, status.StandingCleanup, b.fitness.CleanupError(), b.fitness.CleanupFault())
	} else if b != nil {
		add(m.cfg.Self, status.StandingCleanup, b.blame(b.fitness.CleanupError()), b.fitness.CleanupFault())
	}
	for mb, ab := range m.reporters(a) {
		add(mb.name, ab.Unable, ab.Error, ab.Fault)
	}
	if a.rec.IsBlocked() {
		failures, awaited = []string{a.refuseByNote().Reason}, true
		cause = a.block()
	}
	othersTry := slices.ContainsFunc(s.Candidates, func(c status.Candidate) bool { return c.Standing == status.StandingFailed })
	nowhere := s.Cause == status.CauseNobody || s.Cause == status.CauseFailed || s.Local() && len(s.RunningOn) == 0
	if awaited || needed && nowhere && !othersTry {
		s.State, s.Cause, s.FailoverAt, s.NextAttempt, s.Error = status.AppBlocked, status.CauseCleanup, 0, 0, ""
		s.Fault = ""
	}
	s.Fault = cmp.Or(s.Fault, cause)
	s.Error = strings.TrimPrefix(strings.Join(append([]string{s.Error}, failures...), "; "), "; ")
}

// addSince corrects the time in the status of an app. The app's record does not change when its owner
// dies, or when the owner restarts the app. A local app has no record.
func (m *display) addSince(a *app, s *status.App) {
	switch {
	case s.State == status.AppRunning && s.Local():
		for _, n := range s.RunningOn {
			if began := m.reportOf(a, n).Began; s.Since == 0 || began != 0 && began < s.Since {
				s.Since = began
			}
		}
	case s.State == status.AppRunning, s.State == status.AppStarting:
		s.Since = max(s.Since, m.reportOf(a, s.Node).Began)
	case a.rec == nil || a.silence.session == "" || a.isStopped():
	default:
		lost := m.wallAt(a.silence.since)
		if owner := m.memberOf[a.rec.Owner.Node]; owner != nil && !owner.isUp() && m.downSince(owner) != 0 {
			lost = min(lost, m.downSince(owner))
		}
		s.Since = max(s.Since, lost)
	}
}

// addOrders adds to the status of an app what operators have ordered.
func (m *display) addOrders(a *app, s *status.App) {
	if o := m.runOrder(a); !o.Is(policy.OrderUnstop) {
		s.Order = o
	}
	if s.Order.Is(policy.OrderStop) && s.State != status.AppStopping && s.Cause != status.CauseStuck && !a.rec.IsBlocked() && s.Node == "" && len(s.RunningOn) == 0 {
		s.State, s.Cause, s.FailoverAt, s.NextAttempt = status.AppStopped, status.CauseStopped, 0, 0
		s.Since = s.Order.At
	}
	if head := m.head(a); head.isStopped() {
		s.StoppedBy = head.rec.StoppedBy
	}
	s.Paused = a.Spec != nil && m.pauseOf(a) != nil
	if s.Cause == status.CausePaused && s.State == status.AppFailingOver {
		s.State, s.FailoverAt = status.AppWaiting, 0
	}
	if s.Cause == status.CauseFailback {
		s.Failback = new(m.nextFailback(a))
	}
}

// addFrost shows a frozen app, and which pause an app survives. The record of a frozen app still says that it runs.
func (m *display) addFrost(a *app, s *status.App) {
	if a.Spec == nil || a.rec == nil || !m.live(a.rec.Owner) {
		return
	}
	owner := a.rec.Owner.Node
	r := m.reportOf(a, owner)
	if owner == m.cfg.Self {
		r.Frozen, r.Survival = a.run.isFrozen(), m.survival(a)
	}
	if owner == m.cfg.Self && a.run == nil && m.lease.Lapsed() && s.State == status.AppStarting { // the session lasts for other apps
		s.State, s.Node, s.PID = status.AppBlocked, "", 0
		s.Error = fmt.Sprintf("%s has lost its lease, and has killed the app. Another node may run it", owner)
		for i, c := range s.Candidates {
			if c.Node == owner {
				s.Candidates[i].Standing = status.StandingNoSession
			}
		}
	}
	if s.Survival = r.Survival; r.Frozen {
		s.State, s.Cause, s.Node, s.PID = status.AppFrozen, status.CauseFrozen, owner, r.PID
		s.Since, s.FailoverAt, s.WaitEnds, s.Error = 0, 0, 0, ""
		if owner == m.cfg.Self {
			s.Since = a.run.frozenWall
		}
	}
}

// addGroups completes the status of followers from that of their heads. The list is sorted by name.
func (m *display) addGroups(all []status.App) {
	for i := range all {
		s, a := &all[i], m.findApp(all[i].Name)
		if m.joined(a) == nil {
			continue
		}
		s.Together = names(m.group(a))
		at, found := slices.BinarySearchFunc(all, m.placer(a).App, func(s status.App, name policy.App) int { return cmp.Compare(s.Name, name) })
		if !found || at == i {
			continue
		}
		head := &all[at]
		if m.head(a) == a {
			m.showFollowing(a, s, head)
			continue
		}
		s.Candidates, s.Next, s.DataOn = withCopiesOf(s, head.Candidates), head.Next, head.DataOn
		s.Stranded = head.Stranded
		s.StrandedUnproven = head.StrandedUnproven
		s.Escaped = head.Escaped
		if s.Cause == status.CauseStuck && head.State != status.AppRunning { // the head waits for that process
			head.State, head.Cause, head.Error = s.State, s.Cause, a.blame(s.Error)
		}
		switch owned := m.liveOwner(a) != ""; {
		case s.State == status.AppRunning, s.State == status.AppStarting:
			s.Cause = status.CauseTogether
		case s.State == status.AppFrozen, owned, a.newer:
		case s.Cause == status.CauseEnded && head.State == status.AppStopped:
			s.State = head.State
		case head.Node == "":
			s.State, s.Cause, s.Error, s.WaitEnds = head.State, head.Cause, head.Error, head.WaitEnds
			s.Fault = head.Fault
			s.FailoverAt, s.WaitingFor, s.NextAttempt = head.FailoverAt, head.WaitingFor, head.NextAttempt
		case !a.isStopped():
			s.State, s.Cause, s.FailoverAt = status.AppWaiting, status.CauseTogether, 0
		}
	}
	for i := range all { // after all followers have read the state of their head
		m.showApart(m.findApp(all[i].Name), &all[i])
	}
}

// withCopiesOf returns the candidates of a group, with the copies of one member.
func withCopiesOf(member *status.App, all []status.Candidate) []status.Candidate {
	all = slices.Clone(all)
	for i := range all {
		all[i].Copy = member.Candidate(all[i].Node).Copy
	}
	return all
}

// addData adds to the status of an app how far each standby is behind, and which machine has the data that it waits for.
func (m *display) addData(a *app, s *status.App) {
	for i := range s.Candidates {
		c := &s.Candidates[i]
		if lag, known := m.lagOn(a, c.Node); known && c.Node != s.Node {
			c.LagMS = new(lag.Milliseconds())
		}
		if lacked := m.lackedOn(a, c.Node); len(lacked) > 0 && c.Node != s.Node {
			c.Incomplete, s.DataOn = len(m.lostByMove(a, c.Node)) > 0, lacked[0].holder
		}
		if h := m.strandedOn(a, c.Node); h.isStranded && c.Node != s.Node {
			s.Stranded = h.dirs()
			s.StrandedUnproven = h.isQuestion
			s.Escaped = m.escapedFrom(a, c.Node)
		}
		c.Copy = m.dataOn(a, c.Node).Copy
	}
	s.CopyRound = m.keepingOf(a).roundFor(a)
	if slices.Contains([]status.Cause{status.CauseNobody, status.CauseTimeout, status.CauseInfinite}, s.Cause) && m.onlyCopiesCouldRun(a) {
		m.showAwaitedHolder(a, s)
	}
	i := slices.IndexFunc(s.Candidates, func(c status.Candidate) bool { return c.Standing == status.StandingNoData })
	if i >= 0 && s.Cause == status.CauseNobody && s.State == status.AppWaiting {
		s.Fault = fault.NoData
		s.Error = trouble.WaitsForData + string(s.Candidates[i].Node) + ": " + s.Candidates[i].Error
	}
}

func (m *display) showAwaitedHolder(a *app, s *status.App) {
	h := m.awaitedHolding(a, m.bestIncomplete(a))
	s.Cause, s.DataOn, s.FailoverAt = status.CauseAwaitsData, h.holder, 0
	if h.escaped().IsSet() {
		s.Error = cmp.Or(s.Error, "waits, because "+trouble.MayStillRun(h.escaped()))
	}
	s.Error = cmp.Or(s.Error, fmt.Sprintf("waits for %s, which has its latest data", h.holder))
	if s.State == status.AppFailingOver {
		s.State = status.AppWaiting
	}
	if ends := m.waitEnds(h, m.bestIncomplete(a)); ends != never {
		s.FailoverAt = m.wallAt(ends)
		return
	}
	for _, n := range a.Spec.Nodes() { // a worse standby may have an instant of the database
		if why, _ := m.whyUnable(a, n); why != status.StandingIncomplete || m.failedOn(m.head(a), n) || m.keepingOf(m.placer(a)).waitsOn(n) {
			continue
		}
		if ends := m.waitEnds(h, n); ends != never && m.dataOn(h.app, n).Copy.Instant {
			s.FailoverAt = m.wallAt(ends)
		}
	}
}

// lagOn returns the largest lag of the app's group on a node.
func (m *display) lagOn(a *app, n node.Name) (lag time.Duration, known bool) {
	for _, b := range m.groupOrSelf(a) {
		if r := m.dataOn(b, n); r.IsCopy {
			lag, known = max(lag, time.Duration(r.Lag)), true
		} else if r.State != "" {
			return 0, false
		}
	}
	return lag, known
}
