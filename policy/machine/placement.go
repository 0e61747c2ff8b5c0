package machine

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// weights counts the distributed apps of each node: those that it owns in the records, and those that
// were placed on it in this round.
type weights map[node.Name]int

func (m *facts) countWeights() weights {
	w := weights{}
	for _, a := range m.apps {
		switch {
		case a.req != nil && a.req.op == OpClaim:
			w[m.cfg.Self]++
		case a.rec != nil && m.live(a.rec.Owner):
			w[a.rec.Owner.Node]++
		}
	}
	return w
}

// placeAndCount returns the node that should get the app, and adds the app to that node's load.
func (m *Machine) placeAndCount(a *app) node.Name { return m.placeWithHolder(a, "") }

// placeWithHolder is like placeAndCount. The holder is the result of firstChoice, and is a candidate whatever its settings.
func (m *Machine) placeWithHolder(a *app, holder node.Name) node.Name {
	candidates := m.shortlist(a, m.contenders(a))
	if holder != "" {
		candidates = append(candidates, holder)
	}
	n := a.Spec.Choose(a.Spec.Starters(candidates, holder), m.roundLoads(), "") // no owner: the app is free, or leaves its owner
	m.loads[n]++
	return n
}

// contenders returns the nodes that could get the app, without those that come too late in its list to matter.
func (m *facts) contenders(a *app) []node.Name {
	var candidates []node.Name
	for _, equals := range a.Spec.Groups {
		for _, n := range equals {
			if m.candidate(a, n) || m.expected(a, n) {
				candidates = append(candidates, n)
			}
		}
		differs := func(n node.Name) bool { return m.differsOn(a, n) }
		if len(candidates) > 0 && (a.rec == nil || a.rec.Error == "") && !slices.ContainsFunc(candidates, differs) { // only shortlist needs the worse nodes
			break
		}
	}
	return candidates
}

// roundLoads counts the loads at their first use in a round, because most rounds never need them.
func (m *Machine) roundLoads() weights {
	if m.loads == nil {
		m.loads = m.countWeights()
	}
	return m.loads
}

// shortlist returns the candidates among which the app's list decides.
func (m *facts) shortlist(a *app, candidates []node.Name) []node.Name {
	return m.preferSameSettings(a, m.skipFailed(a, candidates))
}

// skipFailed makes a failed app try the rest of its node list before it returns to a node where it has
// failed. Otherwise nodes whose starts hang would pass the app among themselves.
func (m *facts) skipFailed(a *app, all []node.Name) []node.Name {
	if a.rec == nil || m.live(a.rec.Owner) || a.rec.Error == "" {
		return all
	}
	last := cmp.Or(a.rec.Owner.Node, a.rec.From)
	rest := slices.DeleteFunc(slices.Clone(all), func(n node.Name) bool {
		return m.wasTriedOn(a, n) && (a.Spec.Better(n, last) || !a.Spec.Better(last, n) && n <= last)
	})
	if len(rest) == 0 {
		return all
	}
	return rest
}

// equalsWait is how long a first start waits for nodes of equal priority. Commands to all nodes
// arrive within that time.
const equalsWait = time.Second

// expected reports whether node n should be a candidate for a first start, although the start command may
// not have reached n yet. This lasts for equalsWait. So among equal nodes the one with the fewest apps
// wins, not the one that got the command first.
func (m *facts) expected(a *app, n node.Name) bool {
	return a.rec.First == policy.FirstWait && n != m.cfg.Self && m.awaitable(a, n, m.cfg.Self) && !m.passed(a.since.Add(equalsWait))
}

// yielding records since when this node has waited for a node of equal priority to claim a free app.
type yielding struct {
	rev   policy.Revision // revision of the app's record
	since Instant
}

// equalDoesNotClaim reports whether this node has waited long enough for the claim of an equal
// node. Two nodes that count the apps differently would otherwise wait for each other for ever.
func (m *Machine) equalDoesNotClaim(a *app) bool {
	if a.yielding.rev != a.rev {
		a.yielding = yielding{rev: a.rev, since: m.now}
	}
	return m.passed(a.yielding.since.Add(2 * m.lease.Quarantine()))
}

// firstStart holds the wait before an app's first start (FirstWait). This node waits for better nodes
// that have not got the start command yet.
type firstStart struct {
	waits bool
	node  node.Name   // the node for which this node waits
	ended []node.Name // nodes whose session ended while this node waited for them
}

// awaitsStart reports whether the app's first start must wait for a better node. As in OTP, it waits for
// a better node that is up and permitted, even if that node has no start command yet. The wait ends if
// the better node's session ends.
func (m *Machine) awaitsStart(a *app) bool {
	if a.rec.First != policy.FirstWait {
		return false
	}
	a.firstStart.waits = true
	for _, n := range a.Spec.Nodes() {
		if a.Spec.Better(n, m.cfg.Self) && (m.mayStillBeStarted(a, n, m.cfg.Self) || m.comingUp(a, n) || m.isUnheardVoter(n)) {
			if m.keepingOf(a).isAwaitedBefore(n) {
				return false
			}
			a.firstStart.node = n
			return true
		}
	}
	return false
}

// stopAwaiting is called when a node's session has ended: first starts no longer wait for that node.
func (m *Machine) stopAwaiting(n node.Name) {
	for _, a := range m.agenda.apps {
		if a.firstStart.waits && n != m.cfg.Self && !slices.Contains(a.firstStart.ended, n) {
			a.firstStart.ended = append(a.firstStart.ended, n)
		}
	}
}

// mayStillBeStarted reports whether node n only lacks a start command, so that the waiter should wait
// for it. If the last start on n has failed, the command must come within fitness.FirstPause. The same holds
// after a failed first start on another node, because that failure has undone the start on n too.
func (m *facts) mayStillBeStarted(a *app, n, waiter node.Name) bool {
	if !m.awaitable(a, n, waiter) || m.reportOf(a, n).Started {
		return false
	}
	last := m.reportOf(a, a.rec.From)
	endedEarly := last.Crashes.Down && !last.Started // the app ended there before it was ready
	undone := (endedEarly || m.failedOn(a, a.rec.From)) && !a.hasErlangDefaults()
	return !undone && !m.failedOn(a, n) || !m.passed(a.since.Add(fitness.FirstPause))
}

// comingUp reports whether node n has no session or no result of its check yet, as when all nodes boot at once. This node
// waits for n at most one lease.
func (m *facts) comingUp(a *app, n node.Name) bool {
	r := m.reportOf(a, n)
	return m.awaitable(a, n, m.cfg.Self) && (!r.hasSession || r.Unable == status.StandingUnchecked) && !m.passed(a.since.Add(m.cfg.Lease.TTL))
}

// isUnheardVoter reports whether node n is a voter that this node has not heard in the first lease of its first boot. A new
// cluster has a bucket only if all voters are up, but two of them may connect a second later.
func (m *facts) isUnheardVoter(n node.Name) bool {
	mb, isNew := m.memberOf[n], m.cfg.Memory.Identity == "" && !m.bucket.notFirst
	return isNew && slices.Contains(m.cfg.Voters, n) && (mb == nil || mb.process == "") && !m.passed(m.bucket.since.Add(m.cfg.Lease.TTL))
}

// awaitable reports whether node n may soon be able to run the app, so that the waiter may wait for it. A
// failure on n is ignored, because it happened before this start.
func (m *facts) awaitable(a *app, n, waiter node.Name) bool {
	if waiter == m.cfg.Self && slices.Contains(a.firstStart.ended, n) {
		return false // this node has given up on n; other nodes keep their own lists
	}
	r := m.reportOf(a, n)
	if (r.phase == PhaseSyncing || r.Unable == status.StandingNoRecords || r.Unable == status.StandingUnchecked) && m.passed(a.since.Add(m.cfg.Lease.TTL)) {
		return false // n may wait for its barrier or for the store forever
	}
	return m.isAble(a, n, status.StandingSyncing, status.StandingUnstarted, status.StandingFailed, status.StandingNoSession, status.StandingNoRecords, status.StandingUnchecked)
}

// awaitsLeaseOfOthers reports whether this node has just got its lease, and an equal or better node is about to get one.
// When the quorum returns, all nodes register at once. The node that happens to be first must not take all apps.
func (m *facts) awaitsLeaseOfOthers(a *app) bool {
	registers := func(n node.Name) bool {
		if a.Spec.Better(m.cfg.Self, n) || m.candidate(a, n) {
			return false
		}
		lacks := []status.Standing{status.StandingNoSession, status.StandingNoRecords, status.StandingUnchecked}
		if !m.reportOf(a, n).hasSession { // a node that has just booted has not read the start commands yet
			lacks = append(lacks, status.StandingUnstarted)
		}
		return m.isAble(a, n, lacks...)
	}
	until := m.lease.Began().Add(m.cfg.Lease.TTL / 2)
	return m.now < until && !a.rec.Owner.Empty() && slices.ContainsFunc(a.Spec.Nodes(), registers) && !m.passed(until)
}

// chosen returns the node that should run the app now, or "".
func (m *facts) chosen(a *app, load weights) node.Name {
	candidates := slices.DeleteFunc(a.Spec.Nodes(), func(n node.Name) bool { return !m.candidate(a, n) })
	return a.Spec.Choose(m.shortlist(a, candidates), load, m.liveOwner(a))
}
