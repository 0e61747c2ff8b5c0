package machine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/status"
)

// How do apps stay together? The key "with" joins apps into a group. The first app is the group's
// head, and the others are followers.
//
// The head stands for the group. It is placed like any app, gets all commands, and takes the blame for
// a follower that fails. Its record says "running" only when all members run. The head's owner claims
// the followers, and releases them before the head.
//
// Jobs are no members: see jobfollows.go.
//
// Each member has its own claim, so no rule in this file is needed to prevent two copies.

// findApp returns an app, or nil. A question uses it in place of Machine.appOf.
func (m *facts) findApp(name policy.App) *app {
	if i, found := slices.BinarySearchFunc(m.apps, name, func(a *app, name policy.App) int { return cmp.Compare(a.App, name) }); found {
		return m.apps[i]
	}
	return nil
}

// group returns the members of the app's group in start order, or nil.
func (m *facts) group(a *app) []*app {
	if service, _ := m.split(a); len(service) > 1 && slices.Contains(service, a) {
		return service
	}
	return nil
}

// joined returns all apps that "with" joins to the app, also the jobs, or nil. Their specifications must agree.
func (m *facts) joined(a *app) (members []*app) {
	if a.Spec == nil {
		return nil
	}
	for _, name := range a.Spec.Together {
		b := m.findApp(name)
		if b == nil || b.Spec == nil || !slices.Equal(b.Spec.Together, a.Spec.Together) {
			return nil
		}
		members = append(members, b)
	}
	return members
}

// head returns the first app of the app's group. An app without a group is its own head.
func (m *facts) head(a *app) *app {
	if group := m.group(a); group != nil {
		return group[0]
	}
	return a
}

// follows reports whether another app decides where this one runs.
func (m *facts) follows(a *app) bool { return m.placer(a) != a }

// groupOrSelf returns the members of the app's group, or only the app if it has no group.
func (m *facts) groupOrSelf(a *app) []*app {
	if group := m.group(a); group != nil {
		return group
	}
	return []*app{a}
}

// later returns the members that start after the app.
func (m *facts) later(a *app) []*app {
	group := m.group(a)
	return group[slices.Index(group, a)+1:]
}

// groupObstacle returns why this node can't run the app or a later member of its group. As in obstacle,
// any other reason takes precedence over a failed start.
func (m *facts) groupObstacle(a *app) (status.Standing, string) {
	why, text := m.obstacle(a)
	var ofOthers strings.Builder
	for _, b := range m.later(a) {
		switch other, reason := m.obstacle(b); {
		case other == "" || other == status.StandingDenied:
		case why == "" || why == status.StandingFailed:
			why, text = other, b.blame(reason)+b.furtherLacks(other)
		case isLack(why) && isLack(other) && m.head(a) == a: // the status shows only the head's text
			ofOthers.WriteString(". Also, " + b.blame(reason) + b.furtherLacks(other))
		}
	}
	return why, text + a.furtherLacks(why) + ofOthers.String()
}

// commandFollower passes a command for a follower on to the head. A restart type applies only to the
// follower.
func (m *Machine) commandFollower(a *app, c *call) *Refusal {
	restartType := c.Type
	c.App, c.Type = m.head(a).App, ""
	c.KeepStops = true // the command does not name the head
	refusal := m.begin(c)
	switch {
	case refusal != nil:
	case c.Verb == VerbStart:
		a.restartType = cmp.Or(restartType, a.Type)
	case c.Verb == VerbTakeover:
		a.restartType = cmp.Or(restartType, a.restartType)
	}
	return refusal
}

// forbidGroup forbids a group on this node if a follower is forbidden here. That follower may have got
// its permission before it joined the group.
func (m *Machine) forbidGroup(a *app) {
	if !a.permitted && m.head(a).permitted && m.spec.settled() {
		m.head(a).permitted = false
		m.markChanged()
	}
}

// followHead copies the state "started" and the permission from a group's first app, the head, to another
// member. It orders a write of that member's record only on the node that runs the group.
func (m *Machine) followHead(a *app) {
	head := m.placer(a)
	if head != a && a.started && a.boot == bootHolds && head.boot != bootHolds {
		a.boot = bootNone
		m.startAsToldAtBoot(head)
	}
	if head == a || !m.spec.settled() { // the applied specification may lack the group
		return
	}
	if m.head(a) == a {
		m.followService(a, head)
		return
	}
	if head.intent != nil {
		a.fitness.DropProblem() // a real start will show whether the command works
	}
	if started := head.started || head.order == orderStop; a.started != started || a.permitted != head.permitted {
		a.started, a.permitted = started, head.permitted
		m.markChanged()
	}
	a.boot, a.order, a.take = bootNone, orderNone, takeNone
	a.fitness.RoleChanged()
	switch {
	case m.owns(a) && head.isStopped() && !a.isStopped():
		a.order = orderStop
	case !m.owns(a) && (a.rec == nil || a.isStopped()) && m.groupStopReason(a) == "":
		a.order = orderStartAgain
	}
}

// groupStopReason returns why this node should not run the app's group; empty: it should, or there is no
// group. All members get the same answer, so none waits for another that does not stop. A job gets the answer for its service.
func (m *facts) groupStopReason(a *app) string {
	group := m.reliesOn(a)
	if group == nil {
		return ""
	}
	head := group[0]
	if head.claim == nil || head.rec != nil && !m.ownsByClaim(head) {
		return fmt.Sprintf("this node has lost %s", head.App)
	}
	for _, b := range group {
		switch c := b.claim; {
		case c != nil && m.stopReason(b) != "":
			return m.stopReason(b)
		case c != nil && c.end != nil && c.end.of != nil:
			return fmt.Sprintf("%s has ended", c.end.of.App)
		case c != nil && !c.allowsStart(), b.run != nil && b.run.endsForGood():
			return fmt.Sprintf("%s has ended", b.App)
		}
	}
	if slices.ContainsFunc(group, func(b *app) bool { return b.run == nil }) && !m.runnable(head) {
		return "this node can't run all apps of the group"
	}
	return ""
}

// reliesOn returns the app's group, or the service of a job.
func (m *facts) reliesOn(a *app) []*app {
	if service := m.serviceOf(a); service != nil {
		return service
	}
	return m.group(a)
}

// turnToStart reports whether the group lets a member start. This node must own all members, so that
// none still runs elsewhere. Those that it needs must be up, and those that need it gone.
func (m *facts) turnToStart(a *app) bool {
	ownsAll := !slices.ContainsFunc(m.group(a), func(b *app) bool { return !m.ownsByClaim(b) })
	return ownsAll && m.missingMember(a) == nil && m.dependantsAreGone(a) && m.groupStopReason(a) == ""
}

// missingMember returns a member that the app needs, and that does not work, or nil.
func (m *facts) missingMember(a *app) *app {
	return firstWhere(m.reliesOn(a), func(b *app) bool { return a.needsMember(b) && (!b.run.serves() || a.awaitsRestartOf(b)) })
}

// prepareRestart prepares a group for the restart of a member. First those that need it stop in reverse
// order, and keep their claims. Then the member stops, or runs its cleanup if it has ended by itself.
func (m *Machine) prepareRestart(a *app) {
	switch missing := m.missingMember(a); {
	case a.run.state != runActive || !m.turnToStop(a):
	case missing != nil && !a.run.idle:
		m.stop(a, missing.whyMissing(a))
		a.run.state = runPausing
	case a.run.goneAt != 0:
		a.run.state = runCleaning
		m.do(StopApp{Run: a.run.id})
	case a.run.restart != "":
		m.stop(a, a.run.restart)
		a.run.state = runPausing
	}
}

// whyMissing says why an app that relies on this one stops.
func (a *app) whyMissing(to *app) string {
	if a.run != nil && a.run.restart == "stopped" {
		return fmt.Sprintf("%s is stopped", a.App)
	}
	if to.schedule().IsSet() && a.run != nil && a.run.restart != "" {
		return fmt.Sprintf("%s restarts (%s)", a.App, a.run.restart)
	}
	if a.run != nil && a.run.presence.isAway {
		return a.restartsThroughSystemd()
	}
	return fmt.Sprintf("%s has ended", a.App)
}

// turnToStop reports whether a member of a group may stop now. Each stops after the members and jobs that need it.
func (m *facts) turnToStop(a *app) bool {
	return a.run.isIdle() || m.dependantsAreGone(a) && !m.awaitsJobStops(a)
}

func (m *facts) dependantsAreGone(a *app) bool {
	return !slices.ContainsFunc(m.later(a), func(b *app) bool { return b.run != nil && !b.run.idle && b.needsMember(a) })
}

func (m *facts) laterAreGone(a *app) bool {
	return !slices.ContainsFunc(m.later(a), func(b *app) bool { return b.run != nil })
}

// awaitsFollowers reports whether the app is a head whose followers don't all run yet.
func (m *facts) awaitsFollowers(a *app) bool {
	return !m.follows(a) && slices.ContainsFunc(m.later(a), func(b *app) bool { return !m.owns(b) || !m.isRunning(b) })
}

// holdsFollowers reports whether the app is a head, and this node has not released all its followers.
func (m *facts) holdsFollowers(a *app) bool {
	return !m.follows(a) && slices.ContainsFunc(m.later(a), func(b *app) bool { return b.run != nil || m.owns(b) })
}

// endGroup ends the whole group if a member has ended by itself and will not restart here. It copies that
// member's result to the claim of the group's first app, which decides what happens next.
func (m *Machine) endGroup(a *app) {
	if head, c := m.head(a), a.claim; head != a && head.claim != nil && c.state == claimFinished && !c.end.stopped() {
		end := *c.end
		end.of, end.reason = a, a.blame(end.reason)
		head.claim.state, head.claim.end, head.claim.progress = claimFinished, &end, c.progress
	}
}

// groupStopIsDue reports whether a member's end stops the group, and the head's record does not say so
// yet. That write can't wait until all members have stopped: a start command in that time would be lost.
func (m *facts) groupStopIsDue(a *app) bool {
	ending := a.claim.state == claimFinished && (a.run != nil || m.holdsFollowers(a))
	return ending && m.isRunning(a) && !a.isStopped() && !a.startedAgain() && m.endStops(a, *a.claim.end)
}

// blame adds a follower's name to a failure reason that is reported for the group's head.
func (a *app) blame(reason string) string {
	return strings.TrimSuffix(string(a.App)+": "+reason, ": ")
}

// refuseRegroup refuses a specification that changes the group of an app in use.
func (m *Machine) refuseRegroup(s *policy.Spec, all []policy.Spec) *Refusal {
	changes := func(a *app) bool { // jobs may come and go
		return !slices.Equal(applying.Service(m.spec.current.Effective(), a.App), applying.Service(all, a.App))
	}
	if a := m.appOf[s.App]; a != nil && a.Spec != nil && !slices.Equal(a.Spec.Together, s.Together) && changes(a) && m.inUse(a) {
		return m.refuseInUse(a, "can't change its group (with)")
	}
	return nil
}

func names(apps []*app) (all []policy.App) {
	for _, a := range apps {
		all = append(all, a.App)
	}
	return all
}
