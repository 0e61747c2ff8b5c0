package machine

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// choose says which of the candidates gets an app; empty: there is none. It takes the first group of
// the app's list that has a candidate. The nodes of one group are equal, and among them
//
//  1. the owner keeps the app,
//  2. otherwise the node with the fewest apps gets it,
//  3. and of those the first by name (OTP: dist_ac:find_any_node).
func choose(s *policy.Spec, candidates []node.Name, load weights, owner node.Name) node.Name {
	for _, group := range s.Groups {
		equals := slices.DeleteFunc(slices.Clone(candidates), func(n node.Name) bool { return !slices.Contains(group, n) })
		switch {
		case slices.Contains(equals, owner):
			return owner
		case len(equals) > 0:
			return slices.MinFunc(equals, func(a, b node.Name) int { return cmp.Or(load[a]-load[b], cmp.Compare(a, b)) })
		}
	}
	return ""
}

// weights counts the distributed apps of each node: those that it owns in the records, and those that
// were placed on it in this round.
type weights map[node.Name]int

func (m *Machine) countWeights() weights {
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

// placeAndCount returns the node that should get the app, and counts the app for that node.
func (m *Machine) placeAndCount(a *app) node.Name {
	if m.loads == nil { // most rounds never need the count
		m.loads = m.countWeights()
	}
	candidates := slices.DeleteFunc(a.Spec.Nodes(), func(n node.Name) bool { return !m.candidate(a, n) && !m.expected(a, n) })
	n := choose(a.Spec, m.skipFailed(a, candidates), m.loads, "")
	m.loads[n]++
	return n
}

// skipFailed lets an app that has just failed go on down its list, before it returns to a node where
// it has failed. Otherwise nodes whose starts hang would pass the app among themselves.
func (m *Machine) skipFailed(a *app, all []node.Name) []node.Name {
	if a.rec == nil || m.live(a.rec.Owner) || a.rec.Error == "" {
		return all
	}
	last := cmp.Or(a.rec.Owner.Node, a.rec.From)
	rest := slices.DeleteFunc(slices.Clone(all), func(n node.Name) bool {
		failed := n == m.cfg.Self && a.failed != "" || m.member(n).apps[a.App].Unable == status.StandingFailed
		return failed && (a.Spec.Better(n, last) || !a.Spec.Better(last, n) && n <= last)
	})
	if len(rest) == 0 {
		return all
	}
	return rest
}

// equalsWait is how long a first start waits for nodes of equal priority. Commands to all nodes
// arrive within that time.
const equalsWait = time.Second

// expected reports whether a node is up and may be told to start the app a moment later than this
// one. It counts as a candidate for equalsWait. So the equal node with the fewest apps wins,
// whichever was told first.
func (m *Machine) expected(a *app, n node.Name) bool {
	return a.rec.First == policy.FirstWait && m.awaitable(a, m.memberOf[n]) && !m.passed(a.since.Add(equalsWait))
}

// yielding says since when this node leaves the claim of a free app to an equal node.
type yielding struct {
	rev   policy.Revision // of the app's record
	since Instant
}

// equalDoesNotClaim reports whether this node has waited long enough for the claim of an equal
// node. Two nodes that count the apps differently would otherwise wait for each other for ever.
func (m *Machine) equalDoesNotClaim(a *app, best node.Name) bool {
	if a.Spec.Better(best, m.cfg.Self) && !m.spec.newer { // a newer specification may have another order
		return false
	}
	if a.yielding.rev != a.rev {
		a.yielding = yielding{rev: a.rev, since: m.now}
	}
	return m.passed(a.yielding.since.Add(2 * m.quarantine()))
}

// firstStart says for whom an app waits before its first start: for a better node where it is not
// started yet (First is FirstWait).
type firstStart struct {
	waits bool
	node  node.Name   // the node that it waits for
	ended []node.Name // nodes whose session ended while this node waited for them
}

// awaitsStart reports whether this node waits for a better node that is up and permitted, even if
// start was not called there: OTP's first start. The wait ends if the session of the better node
// ends.
func (m *Machine) awaitsStart(a *app) bool {
	if a.rec.First != policy.FirstWait {
		return false
	}
	a.firstStart.waits = true
	for _, n := range a.Spec.Nodes() {
		if a.Spec.Better(n, m.cfg.Self) && (m.mayStillBeStarted(a, n) || m.comingUp(a, n)) {
			a.firstStart.node = n
			return true
		}
	}
	return false
}

// stopAwaiting is called when a node's session has ended: first starts no longer wait for that node.
func (m *Machine) stopAwaiting(n node.Name) {
	for _, a := range m.apps {
		if a.firstStart.waits && !slices.Contains(a.firstStart.ended, n) {
			a.firstStart.ended = append(a.firstStart.ended, n)
		}
	}
}

// mayStillBeStarted reports whether a node may still be told to start the app. If its last start has failed,
// that must happen within failurePause.
func (m *Machine) mayStillBeStarted(a *app, n node.Name) bool {
	mb := m.memberOf[n]
	return m.awaitable(a, mb) && !mb.apps[a.App].Started && (mb.apps[a.App].Unable != status.StandingFailed || m.waitsAfterFailure(a))
}

func (m *Machine) waitsAfterFailure(a *app) bool { return !m.passed(a.since.Add(failurePause)) }

// comingUp reports whether a node has no session yet, as when all nodes boot at once. This node
// waits for it at most one lease.
func (m *Machine) comingUp(a *app, n node.Name) bool {
	mb := m.memberOf[n]
	return m.awaitable(a, mb) && mb.heartbeat.Session == "" && !m.passed(a.since.Add(m.cfg.Lease.TTL))
}

func (m *Machine) awaitable(a *app, mb *member) bool {
	return mb != nil && !slices.Contains(a.firstStart.ended, mb.name) && m.upAndAble(a, mb)
}

// upAndAble reports whether a node is up and may run the app, as far as is known. A failure there does
// not count, since it was before this start.
func (m *Machine) upAndAble(a *app, mb *member) bool {
	if !mb.isUp() || mb.heartbeat.Hidden || mb.heartbeat.Phase == PhaseClosing {
		return false
	}
	if mb.heartbeat.Phase == PhaseSyncing && m.passed(a.since.Add(m.cfg.Lease.TTL)) {
		return false // its barrier may never open
	}
	unable := mb.apps[a.App].Unable
	return unable == "" || unable == status.StandingFailed
}
