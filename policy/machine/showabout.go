package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

// addAbout adds to the status of an app what it is, and where its standbys differ from its owner. Files may differ between
// nodes, so the words of a node that runs the app go first.
func (m *display) addAbout(a *app, s *status.App) {
	for _, n := range slices.Concat(s.Hosts(), slices.Concat(s.Nodes...), s.StartedOn) {
		s.What = cmp.Or(s.What, m.aboutOn(a, n).What)
	}
	if a.Defined {
		s.What = cmp.Or(s.What, a.What)
	}
	if s.Node == "" {
		return
	}
	m.addLackOfGoCode(a, s)
	owners := m.aboutOn(a, s.Node).Fingerprints
	for _, c := range s.Candidates {
		for _, name := range m.aboutOn(a, c.Node).Fingerprints.Unlike(owners) {
			s.Differences = append(s.Differences, status.Difference{Node: c.Node, Name: name})
		}
		for _, name := range m.aboutOn(a, c.Node).Fingerprints.Lacking(owners) {
			s.Differences = append(s.Differences, status.Difference{Node: c.Node, Name: name, Lacks: true})
		}
	}
}

// addLackOfGoCode names the nodes that would hold the address of an app in Go, or announce it, without running it.
func (m *display) addLackOfGoCode(a *app, s *status.App) {
	has := func(c status.Candidate, kind standby.Kind) bool {
		what := m.aboutOn(a, c.Node).What
		return what != nil && what.Kind == kind
	}
	if !slices.ContainsFunc(s.Candidates, func(c status.Candidate) bool { return has(c, standby.InGo) }) {
		return
	}
	for _, c := range s.Candidates {
		if has(c, "") {
			s.Differences = append(s.Differences, status.Difference{Node: c.Node, Name: "Go code", Lacks: true})
		}
	}
}
