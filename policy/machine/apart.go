package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// How are the members of a group handled apart? They share an owner, but each waits only for those that it needs.
//
// A member can be *out* while the rest of its group runs: it is halted (halt.go), or it keeps failing and no other node is
// left to try. Those that need it are out with it. The owner keeps the claim of such a member, and runs an *idle* instance in
// its place. That has no process, and only stamps the data. So the records, the copies and the moves of the group work as ever.

// Needs is what this node's files say about an app's place in its group.
type Needs struct {
	Group   []policy.App // like Spec.Together
	Members []policy.App // the earlier members that the app needs, also through others
}

// knowsNeeds reports whether the files have the cluster's group.
func (a *app) knowsNeeds() bool {
	return a.Spec != nil && len(a.Needs.Group) > 0 && slices.Equal(a.Needs.Group, a.Spec.Together)
}

// needsMember reports whether the app runs only while b works. If the files can't tell, it needs all earlier members.
func (a *app) needsMember(b *app) bool {
	if a.knowsNeeds() {
		return slices.Contains(a.Needs.Members, b.App)
	}
	return slices.Index(a.Spec.Together, b.App) < slices.Index(a.Spec.Together, a.App)
}

// dependants returns the members that need the app, in start order. Jobs are no members.
func (m *facts) dependants(a *app) []*app {
	return slices.DeleteFunc(slices.Clone(m.later(a)), func(b *app) bool { return !b.needsMember(a) })
}

// withNeeded returns the members that the app needs, and then the app.
func (m *facts) withNeeded(a *app) []*app {
	needed := slices.DeleteFunc(slices.Clone(m.reliesOn(a)), func(b *app) bool { return !a.needsMember(b) })
	return append(needed, a)
}

// isApart reports whether some of the app's group can run without it.
func (m *facts) isApart(a *app) bool {
	group := m.group(a)
	if slices.ContainsFunc(group, func(b *app) bool { return !b.knowsNeeds() }) {
		return false
	}
	return len(group) > 1+len(m.dependants(a))
}

// outCause returns the member because of which the app is out, or nil. That may be the app itself.
func (m *facts) outCause(a *app) *app {
	if m.reliesOn(a) == nil {
		return nil
	}
	return firstWhere(m.withNeeded(a), func(b *app) bool { return m.haltOf(b) != nil || m.setbackOf(b).Why != "" })
}

// slowNeed is how long a member waits for those that it needs before it gets an idle instance.
const slowNeed = time.Second

// whyIdle returns why the app's instance should be idle, or "".
func (m *facts) whyIdle(a *app) string {
	if m.group(a) == nil {
		return ""
	}
	switch cause := m.outCause(a); {
	case cause == a:
		return "stopped"
	case cause != nil:
		return fmt.Sprintf("it needs %s, which is stopped", cause.App)
	}
	// Until its first instance here, a member has no stamp of this node. The standbys could then copy none of the group.
	lacksStamp := a.isKept() && a.claim != nil && a.claim.progress == startNotBegun && a.knowsNeeds()
	if missing := m.missingMember(a); lacksStamp && missing != nil && (a.run.isIdle() || m.passed(a.since.Add(slowNeed))) {
		return fmt.Sprintf("it waits for %s", missing.App)
	}
	return ""
}

// followIdleness replaces an instance by an idle one, or the other way round. prepareRestart does the rest.
func (m *Machine) followIdleness(a *app) {
	if a.run.restart != "" || a.run.stopping() {
		return
	}
	switch why := m.whyIdle(a); {
	case why != "" && !a.run.idle:
		a.run.restart = why
		m.touch(a)
	case why == "" && a.run.idle:
		a.run.restart = "it may run again"
	}
}

// startIdle starts an idle instance if the app should have one. The caller has checked the right to start.
func (m *Machine) startIdle(a *app, c *claim) {
	ownsAll := !slices.ContainsFunc(m.group(a), func(b *app) bool { return !m.ownsByClaim(b) })
	if !ownsAll || !c.allowsStart() || a.reasserting() || c.mustReread && m.bucket.lost != "" || m.groupStopReason(a) != "" || !m.passed(a.idleAgain) {
		return
	}
	c.state, c.end = claimActive, nil
	m.start(a, c, nil, true)
}

// Setback says that a member keeps failing on its owner, and that no other node is left to try.
type Setback struct {
	Why   string      `json:"why,omitempty"`   // empty: there is none
	Until policy.Time `json:"until,omitempty"` // the next try; only for display

	WrongData bool `json:"wrong_data,omitempty"` // the directory does not have the member's data; only for display
}

// setback is the owner's side of a Setback.
type setback struct {
	Setback
	pause     time.Duration // it doubles, until the member has run well
	tryAt     Instant
	idleAgain Instant // after an idle instance has failed
}

// setbackPauseMax is shorter than the pause of a node, because no other node tries meanwhile.
const setbackPauseMax = 2 * time.Minute

func (m *facts) setbackOf(a *app) Setback {
	if a.rec == nil || m.owns(a) || a.claim != nil {
		return a.Setback
	}
	return m.reportOf(a, m.liveOwner(a)).Setback
}

// decideSetback ends a setback when its pause is over, or when the group has left this node.
func (m *Machine) decideSetback(a *app) {
	if a.Setback.Why != "" && (a.claim == nil || m.passed(a.tryAt)) {
		a.Setback = Setback{}
		m.touch(a)
		m.markChanged()
	}
}

// othersRunOn reports whether the group would still serve without the app.
func (m *facts) othersRunOn(a *app) bool {
	serves := func(b *app) bool { return b != a && !b.needsMember(a) && m.outCause(b) == nil }
	return m.isApart(a) && slices.ContainsFunc(m.group(a), serves)
}

// hasUntriedNode reports whether the group could move to a node on which it has not failed.
func (m *facts) hasUntriedNode(a *app) bool {
	head := m.head(a)
	return m.hasUntriedAmong(head, head.Spec.Nodes())
}

// hasUntriedAmong is hasUntriedNode for some nodes, if the given obstacles were ignored.
func (m *facts) hasUntriedAmong(head *app, nodes []node.Name, ignore ...status.Standing) bool {
	isUntried := func(n node.Name) bool {
		return n != m.cfg.Self && m.isAble(head, n, ignore...) && !m.wasTriedOn(head, n)
	}
	return m.pauseOf(head) == nil && slices.ContainsFunc(nodes, isUntried)
}

// standbysWithData returns the other nodes of a group's list that could start on their data now. It is empty unless the app is the head.
func (m *facts) standbysWithData(a *app) (nodes []node.Name) {
	if m.group(a) == nil || m.head(a) != a {
		return nil
	}
	for _, n := range a.Spec.Nodes() {
		waitsForEver := func(h holding) bool { return h.holder == m.cfg.Self || m.waitEnds(h, n) == never }
		hasData := m.reportOf(a, n).Unable != status.StandingNoData
		if n != m.cfg.Self && hasData && !slices.ContainsFunc(m.lostByMove(a, n), waitsForEver) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// passesGroupOn reports whether the app has never run under its claim, and the group can still try another node. From the
// start until it is undone, the other nodes seem to lack the data. So what they had before the claim counts.
func (m *facts) passesGroupOn(a *app, e runEnd) bool {
	head := m.head(a)
	if !e.couldNotStart() || a.claim.progress == startCompleted || head.claim == nil {
		return false
	}
	hasStayed := a.pause != 0 || a.wasIdle // the rest of the group has worked here without it, so nothing can be undone
	return !hasStayed && m.hasUntriedAmong(head, head.claim.standbys, status.StandingIncomplete, status.StandingNoData)
}

// staysAfterFailure reports whether the group stays on this node although the app has failed here for good.
func (m *facts) staysAfterFailure(a *app, e runEnd) bool {
	if e.onTrial || a.endsNode(e) || !m.othersRunOn(a) {
		return false
	}
	if e.wrongData {
		// If it was right until the app was out, somebody has changed it here on purpose. Otherwise a disk may have failed.
		return a.claim.hadData && (a.wasIdle || !m.hasUntriedNode(a))
	}
	if !m.haltsAfter(a, e) && m.passesGroupOn(a, e) {
		return false
	}
	return m.haltsAfter(a, e) || !m.hasUntriedNode(a)
}

// haltsAfter reports whether no node would start the app again after this end. It is endStops for one member.
func (m *facts) haltsAfter(a *app, e runEnd) bool {
	switch head := m.head(a); {
	case e.followUp != noRestart:
		return false
	case e.couldNotStart():
		inLoop := a.claim.progress == startCompleted && a.Spec.OnCrashLoop == policy.CrashStop
		return head.getsOneTry() || inLoop
	}
	return true
}

// endAlone takes a member out whose claim would end its whole group. It reports whether it has done so.
func (m *Machine) endAlone(a *app, c *claim, e runEnd) bool {
	if c.state != claimFinished || e.stopped() || !m.staysAfterFailure(a, e) {
		return false
	}
	c.state, c.restart = claimRestarting, m.now
	if m.haltsAfter(a, e) {
		m.haltAfterEnd(a, e)
		return true
	}
	a.pause = min(max(2*a.pause, fitness.FirstPause), setbackPauseMax)
	a.tryAt = m.now.Add(a.pause)
	a.Setback = Setback{Why: cmp.Or(e.text(), "it has failed"), Until: m.cfg.Wall().Add(a.pause), WrongData: e.fault == fault.WrongData}
	return true
}

// idleFailed handles an idle instance that could not stamp its data. It reports whether the group stays here.
// It does not if this node has never had the data, because no member may run beside data of another instant.
func (m *Machine) idleFailed(a *app, c *claim, e runEnd) (stays bool) {
	if e.fault == fault.WrongData && !c.hadData {
		return false
	}
	c.state = claimRestarting
	a.idleAgain = m.now.Add(fitness.FirstPause)
	return true
}

// isIdleOn reports whether node n has an idle instance of the app.
func (m *facts) isIdleOn(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.run.isIdle()
	}
	return m.reportOf(a, n).Idle
}

// isUp reports whether the owner may write that the app runs. That includes a member that is out, because nothing waits for it.
func (m *facts) isUp(a *app) bool {
	hasNoIdle := a.run == nil && a.idleAgain != 0
	return a.run.serves() || (a.run.works() || hasNoIdle) && m.outCause(a) != nil
}
