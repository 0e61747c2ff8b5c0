package machine

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// candidate reports whether a node could run the app now, as far as its heartbeats say (B-4: alive,
// permitted and started there).
func (m *Machine) candidate(a *app, n node.Name) bool {
	why, _ := m.inability(a, n)
	return why == "" && a.listed(n)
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

// weights counts the distributed apps of each node: those that it owns in the records (B-24), and
// those that were placed on it in this round.
type weights map[node.Name]int

// weights counts only when first needed in a round. Most rounds never need it.
func (m *Machine) weights() weights {
	if m.loads == nil {
		m.loads = m.countWeights()
	}
	return m.loads
}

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

// placeAndCount returns the best candidate by policy.Place, and counts the app for that node.
func (m *Machine) placeAndCount(a *app) node.Name {
	w := m.weights()
	var cs []policy.Candidate
	for _, n := range a.Spec.Nodes() {
		if m.candidate(a, n) || m.expected(a, n) {
			cs = append(cs, policy.Candidate{Node: n, Weight: w[n]})
		}
	}
	n := policy.Place(a.Spec, m.inTurn(a, cs), "")
	w[n]++
	return n
}

// inTurn lets an app that has just failed go on down its list, before it returns to a node where it
// has failed. Otherwise nodes whose starts hang would pass the app among themselves.
func (m *Machine) inTurn(a *app, all []policy.Candidate) []policy.Candidate {
	if a.rec == nil || m.live(a.rec.Owner) || a.rec.Error == "" {
		return all
	}
	last := cmp.Or(a.rec.Owner.Node, a.rec.From)
	rest := slices.DeleteFunc(slices.Clone(all), func(c policy.Candidate) bool {
		failed := c.Node == m.cfg.Self && a.failed != "" || m.member(c.Node).apps[a.App].Unable == status.StandingFailed
		return failed && (a.Spec.Better(c.Node, last) || !a.Spec.Better(last, c.Node) && c.Node <= last)
	})
	if len(rest) == 0 {
		return all
	}
	return rest
}
