package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// How does an app move if regent keeps its copies? While the holder owns the app, a standby whose copies work counts as able,
// although its copy is incomplete. So drains, takeovers and failbacks begin as for any app. The owner then delays its stop and
// its release for the rounds of an appdata.Move. After the release only holder.go counts, so a failed copy leaves the app with its data.

// keeping is a group with its jobs, seen from this node.
type keeping struct {
	m    *facts
	head *app
	kept []*app // the members whose copies regent keeps
}

func (m *facts) keepingOf(a *app) keeping {
	k := keeping{m: m, head: m.placer(a)}
	all := m.joined(a)
	if all == nil && a.isKept() {
		k.kept = []*app{a}
	}
	for _, b := range all {
		if b.isKept() {
			k.kept = append(k.kept, b)
		}
	}
	return k
}

func (a *app) isKept() bool { return a.HasData && a.data.Copy.Every > 0 }

func (k keeping) copier() trouble.Copier {
	if len(k.kept) > 0 {
		return trouble.ByRegent
	}
	return trouble.ByUser
}

// catchesUp reports whether a planned move would complete the copy on node n.
func (k keeping) catchesUp(h holding, n node.Name) bool {
	m, owner := k.m, k.m.liveOwner(k.head)
	theirs := m.dataOn(h.app, n).Copy
	if h.isStranded || owner == n || !appdata.Works(theirs) || !appdata.Works(m.dataOn(h.app, owner).Copy) {
		return false
	}
	if k.hasUnfitDataOn(n) { // that node takes no part in the rounds, so it would get no last copy
		return false
	}
	return k.leavesFinalStamp(h, owner) && (!theirs.Rests || k.isCommandedTo(n))
}

func (k keeping) hasUnfitDataOn(n node.Name) bool {
	return slices.ContainsFunc(k.kept, func(b *app) bool { return k.m.dataOn(b, n).State == appdata.Unfit })
}

// leavesFinalStamp reports whether the app has started on the owner, so that its end there allows a complete copy.
// A move must not begin before the last member has started, because it would keep that member down.
func (k keeping) leavesFinalStamp(h holding, owner node.Name) bool {
	m := k.m
	if m.serviceOf(h.app) == nil && m.isRunning(k.head) { // whichever holder the standby has noticed so far
		return true
	}
	isDown := func(b *app) bool { return m.reportOf(b, owner).Began == 0 }
	if slices.ContainsFunc(m.groupOrSelf(h.app), isDown) {
		return owner == h.holder && k.roundOf(owner).ID != 0
	}
	return appdata.Works(m.dataOn(h.app, h.holder).Copy) // a job leaves its holder only with its next run
}

// whyBehind returns a sentence about the copy on node n, or "" if regent does not keep what that node lacks.
func (k keeping) whyBehind(n node.Name) string {
	lacked := k.m.lostByMove(k.head, n)
	if len(lacked) == 0 || lacked[0].isStranded {
		return ""
	}
	a, holder := lacked[0].app, lacked[0].holder
	theirs, holders := k.m.dataOn(a, n).Copy, k.m.dataOn(a, holder).Copy
	switch {
	case theirs.Every == 0 || holders.Every == 0:
		return ""
	case holders.Failure != "":
		return fmt.Sprintf("%s can't send a copy of %s: %s", holder, a.App, holders.Error)
	case theirs.Failure == appdata.Packaged:
		return fmt.Sprintf("The copy of %s to %s waits, because dpkg or rpm is at work there. Try again when it has ended", a.App, n)
	case theirs.Failure != "":
		return fmt.Sprintf("The copy of %s to %s has failed: %s", a.App, n, theirs.Error)
	case k.hasUnfitDataOn(n):
		return fmt.Sprintf("%s can't use its data of a job of %s. See: regent status", n, k.head.App)
	case theirs.Rests:
		return fmt.Sprintf("The last copy of a move has failed lately. To try again, run: regent takeover %s --to %s", k.head.App, n)
	}
	return fmt.Sprintf("regent could not complete the copy on %s. Try again when %s runs", n, a.App)
}

func (k keeping) isCommandedTo(n node.Name) bool {
	next := k.head.rec.Next
	return next.Command && next.Node == n || n == k.m.cfg.Self && k.head.take == takeCommand
}

func (k keeping) roundOf(n node.Name) appdata.Round {
	if n == k.m.cfg.Self {
		return k.head.move.Round()
	}
	return k.m.reportOf(k.head, n).Round
}

// roundFor returns the round that a standby of the member must do.
func (k keeping) roundFor(b *app) appdata.Round {
	if k.head.rec == nil {
		return appdata.Round{}
	}
	return cmp.Or(k.roundOf(k.head.rec.Owner.Node), k.roundOf(b.data.Holder))
}

// decide begins, continues or ends the move.
func (k keeping) decide(m *Machine) {
	move := &k.head.move
	before := *move
	if len(k.kept) > 0 && k.leaves() {
		now := time.Duration(m.now)
		move.Ask(now, k.hasEnded())
		if at := move.Note(now, k.progress()); at != appdata.Never {
			m.passed(Instant(at))
		}
	} else {
		*move = appdata.Move{}
	}
	if move.Round() != before.Round() {
		m.heartbeat.changed = true
	}
	if *move != before {
		m.markDirty()
	}
}

// leaves reports whether this node is about to give the group away, or to go down with its data.
func (k keeping) leaves() bool {
	m, head := k.m, k.head
	hasClaim := head.claim != nil && head.claim.state != claimReleased
	switch {
	case head.rec == nil || !m.lease.Valid(m.now):
		return false
	case m.phase == PhaseClosing:
		return hasClaim || slices.ContainsFunc(k.kept, k.stillHolds)
	case !hasClaim || head.startedAgain():
		return false
	case slices.ContainsFunc(m.groupOrSelf(head), func(b *app) bool { return b.claim != nil && m.stopReason(b) != "" }):
		return true
	}
	return k.hasEnded() && (!m.runnable(head) || !head.claim.allowsStart() && head.fitness.Failed())
}

// stillHolds is for a node that shuts down without a claim. It no longer looks at its data, so the other nodes must tell.
func (k keeping) stillHolds(b *app) bool {
	if !b.schedule().IsSet() && k.m.live(k.head.rec.Owner) && !k.m.owns(k.head) {
		return false
	}
	isLater := func(_ *member, ab *AppHeartbeat) bool { return ab.Data.Since > b.data.Since }
	return b.data.Holds && !k.m.anyReport(b, isLater)
}

func (k keeping) hasEnded() bool {
	return k.head.run == nil && k.m.laterAreGone(k.head) && !k.m.awaitsJobStops(k.head)
}

// holdsStop reports whether the group runs on until a standby has caught up. If a member is down, that would gain nothing.
func (k keeping) holdsStop() bool {
	isDown := func(b *app) bool { return b.run == nil || b.run.state != runActive || b.run.goneAt != 0 }
	return k.head.move.HoldsStop() && !slices.ContainsFunc(k.m.groupOrSelf(k.head), isDown)
}

// successor returns the node that has asked for the group, or that gets it back from a rehearsal; or "".
func (k keeping) successor() node.Name {
	if next := k.head.rec.Next; k.m.live(next) && !k.m.mine(next) {
		return next.Node
	}
	return k.m.trialHere(k.head).home.Node
}

func (k keeping) pace() appdata.Pace {
	switch m := k.m; {
	case m.phase == PhaseClosing:
		return appdata.Closing
	case k.head.isStopped(), m.isOrderedToStop(k.head), m.heldOn(k.head) == m.cfg.Self && k.successor() == "":
		return appdata.Hasty
	case m.isDrainedWithLoss(m.cfg.Self), m.reportOf(k.head, k.successor()).LosesData:
		return appdata.Hasty
	}
	return appdata.Patient
}

func (k keeping) progress() appdata.Progress {
	m, round := k.m, k.head.move.Round()
	p := appdata.Progress{Pace: k.pace()}
	standbys := k.head.Spec.Nodes()
	if n := k.successor(); k.takesPart(n) {
		standbys = []node.Name{n}
	} else if !round.Last && k.willWithdraw(n) {
		p.Pending = 1
		return p
	}
	prefersSame := !k.head.move.TakesReserves() && slices.ContainsFunc(standbys, k.isPreferred)
	for _, n := range standbys {
		if k.getsLastChance(n) {
			p.Pending++
			continue
		}
		if !k.takesPart(n) {
			continue
		}
		if prefersSame && m.differsOn(k.head, n) { // its copy must not end the wait for the node that should get the app
			p.Reserves++
			continue
		}
		isDone := !k.awaitsRecheckOn(n)
		for _, b := range k.kept {
			if !k.asksFor(b) {
				continue
			}
			theirs := m.dataOn(b, n).Copy
			isDone = isDone && (theirs.Round == round.ID || !appdata.Works(theirs))
			p.Bytes += theirs.Bytes
		}
		if isDone {
			p.Done++
		} else {
			p.Pending++
		}
	}
	if p.Done+p.Pending == 0 && slices.ContainsFunc(standbys, k.awaitsUpgradeOn) {
		p.Pending = 1
	}
	return p
}

// isPreferred reports whether node n has the owner's settings, and is likely to start the group after the rounds.
func (k keeping) isPreferred(n node.Name) bool {
	return !k.m.differsOn(k.head, n) && k.takesPart(n) && !k.m.wasTriedOn(k.head, n)
}

// awaitsUpgradeOn reports whether a shutdown waits until dpkg or rpm has ended on node n. Without a last copy,
// the app would be down until this node returns.
func (k keeping) awaitsUpgradeOn(n node.Name) bool {
	m := k.m
	if m.phase != PhaseClosing || m.reportOf(k.head, n).phase != PhaseUp {
		return false
	}
	return slices.ContainsFunc(k.kept, func(b *app) bool {
		return k.asksFor(b) && m.dataOn(b, n).Copy.Failure == appdata.Packaged
	})
}

// getsLastChance reports whether a shutdown waits for a standby whose copies fail. The app can't stay, and may have caused the failures itself.
func (k keeping) getsLastChance(n node.Name) bool {
	m, round := k.m, k.head.move.Round()
	mustTry := func(b *app) bool {
		theirs := m.dataOn(b, n).Copy
		return k.asksFor(b) && theirs.Failure == appdata.Failed && theirs.Round != round.ID
	}
	return m.phase == PhaseClosing && round.Last && m.reportOf(k.head, n).phase == PhaseUp && slices.ContainsFunc(k.kept, mustTry)
}

// asksFor reports whether the standbys of a member hear the rounds of this node. They listen only to its owner and its holder.
func (k keeping) asksFor(b *app) bool { return k.head.claim != nil || k.stillHolds(b) }

// takesPart reports whether node n could run the group after the rounds.
func (k keeping) takesPart(n node.Name) bool {
	m := k.m
	if n == m.cfg.Self || m.reportOf(k.head, n).phase != PhaseUp {
		return false
	}
	for _, b := range k.kept {
		if r := m.dataOn(b, n); r.State != appdata.Fit || !appdata.Works(r.Copy) && r.Copy.Failure != appdata.Shared {
			return false
		}
	}
	if n == k.successor() {
		return true
	}
	mayTry := !m.failedOn(k.head, n) || m.retryIsDue(k.head, n)
	return mayTry && m.isAble(k.head, n, status.StandingIncomplete, status.StandingFailed, status.StandingUnstarted)
}

// willWithdraw reports whether node n has asked for the group, but could not start it now. A stop for it would be in vain.
func (k keeping) willWithdraw(n node.Name) bool {
	return n != "" && n == k.head.rec.Next.Node && !k.m.isAble(k.head, n, status.StandingDrained)
}

// firstChoice returns the holder if it can claim the free group, or "". It may have files that somebody has
// put there after the last copy. A better node then gets the group by a planned move.
func (k keeping) firstChoice() node.Name {
	if len(k.kept) == 0 || k.m.serviceOf(k.kept[0]) != nil {
		return ""
	}
	m, n := k.m, k.kept[0].data.Holder
	isReady := m.candidate(k.head, n) || k.head.listed(n) && m.expected(k.head, n)
	if !isReady || m.failedOn(k.head, n) || !m.dataOn(k.kept[0], n).Holds {
		return ""
	}
	return n
}

// isAwaitedBefore reports whether a node that is no worse than n leaves the free group to this one. If this node
// waited for a start command on n, nobody would start the group.
func (k keeping) isAwaitedBefore(n node.Name) bool {
	yields := func(other node.Name) bool { return !k.head.Spec.Better(n, other) && k.m.candidate(k.head, other) }
	return k.firstChoice() == k.m.cfg.Self && slices.ContainsFunc(k.head.Spec.Nodes(), yields)
}

// isBetterOn reports whether a failover should use the copies of the group on one node rather than those on another.
// A copy on which the app would wait comes last, so that it keeps the app from no older instant.
func (k keeping) isBetterOn(n, other node.Name) bool {
	if waits := k.waitsOn(other); waits != k.waitsOn(n) {
		return waits
	}
	return k.isNewerOn(n, other)
}

func (k keeping) waitsOn(n node.Name) bool {
	waits := func(h holding) bool { return k.m.dataOn(h.app, n).Copy.Waits || k.m.isMixedOn(h.app, n) }
	return slices.ContainsFunc(k.m.lackedOn(k.head, n), waits)
}

// isMixedOn reports whether node n has the members of the app's group from different moments. A job is copied alone.
func (m *facts) isMixedOn(a *app, n node.Name) bool {
	var copies []appdata.CopyReport
	for _, b := range m.group(a) {
		copies = append(copies, m.dataOn(b, n).Copy)
	}
	return appdata.AreMixed(copies)
}

// isNewerOn reports whether the copies of the group on one node are newer than on another.
func (k keeping) isNewerOn(n, other node.Name) bool {
	return appdata.IsNewer(k.versionOn(n), k.versionOn(other))
}

// versionOn makes the copies on a node with other settings look a little older.
func (k keeping) versionOn(n node.Name) (sum appdata.Version) {
	differs := k.m.differsOn(k.head, n)
	for _, b := range k.m.groupOrSelf(k.head) {
		r := k.m.dataOn(b, n)
		if differs {
			r.Version.Age -= r.Copy.Handicap()
		}
		sum = appdata.Sum(sum, r.Version)
	}
	return sum
}

func (a *app) awaitsLastCopy() bool { return a.move.HoldsRelease() }
