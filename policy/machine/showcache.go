package machine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// How does a node with thousands of apps make its status? The loop copies only the apps that have changed.
// Another goroutine then describes these apps, and takes all others from the previous status.

// shown is the loop's part.
type shown struct {
	apps         []*app // the latest copy of each app; nil: copy all
	stale        []*app // the apps that may differ from their copy
	nodesChanged bool
	cache        *statusCache // only the functions from StatusFunc use it
}

// StatusFunc takes a snapshot of the facts, and returns a function that builds the Status from it. Another
// goroutine may call that function while the machine keeps running. Call all such functions, one after the other.
func (m *Machine) StatusFunc() func() Status {
	s := &m.shown
	if s.apps == nil {
		s.apps, s.stale, s.cache = make([]*app, len(m.apps)), slices.Clone(m.apps), &statusCache{}
	} else if len(s.stale) > 0 {
		s.apps = slices.Clone(s.apps)
	}
	for _, a := range s.stale {
		i, _ := slices.BinarySearchFunc(m.apps, a, func(a, b *app) int { return cmp.Compare(a.App, b.App) })
		a.unshown, s.apps[i] = false, a.clone()
	}
	frozen, cache, nodesChanged := m.displayOf(m.snapshot(s.apps)), s.cache, s.nodesChanged
	s.stale, s.nodesChanged = nil, false
	return func() Status {
		if nodesChanged {
			*cache = statusCache{}
		}
		return frozen.status(cache)
	}
}

// statusCache has the apps of the previous status. Its lists are replaced and never changed.
type statusCache struct {
	from      []*app
	described []*status.App // for each app of from
	load      weights
	timed     bool // the description of some app may change by itself

	apps      []status.App
	instances []policy.App
	failsOver bool
	running   map[node.Name][]policy.App
}

func (c *statusCache) update(m *display) {
	if slices.Equal(c.from, m.apps) && !c.timed {
		return
	}
	next := statusCache{from: m.apps, described: make([]*status.App, len(m.apps)), load: m.countWeights(), running: map[node.Name][]policy.App{}}
	next.apps = make([]status.App, 0, len(m.apps))
	sameLoad := maps.Equal(c.load, next.load)
	for i, a := range m.apps {
		timed := a.onAgenda || a.Spec != nil && a.rec != nil && !a.isStopped() && m.liveOwner(a) == "" || m.localCopy(a) != "" || m.heldByRemark(a)
		next.timed = next.timed || timed
		if c.from == nil || c.from[i] != a || timed || len(a.After) > 0 || m.joined(a) != nil || dependsOnOtherApps(c.described[i]) {
			next.described[i] = m.describe(a, next.load)
		} else if next.described[i] = c.described[i]; !sameLoad && c.described[i] != nil && c.described[i].Candidates != nil {
			next.described[i] = m.reweigh(a, c.described[i], next.load)
		}
		next.timed = next.timed || dependsOnOtherApps(next.described[i])
		if a.run != nil && !a.run.idle {
			next.instances = append(next.instances, a.App)
		}
		if next.described[i] != nil {
			next.apps = append(next.apps, *next.described[i])
			next.failsOver = next.failsOver || m.mayFailOverHere(a, next.described[i])
		}
	}
	m.addGroups(next.apps)
	for i := range next.apps {
		a := &next.apps[i]
		for _, n := range a.RunningOn {
			next.running[n] = append(next.running[n], a.Name)
		}
		if a.Node != "" && (a.State == status.AppRunning || a.State == status.AppStopping) {
			next.running[a.Node] = append(next.running[a.Node], a.Name)
		}
	}
	*c = next
}

// dependsOnOtherApps reports whether the description names, or may soon name, another app that this app waits for.
func dependsOnOtherApps(s *status.App) bool {
	return s != nil && (s.Cause == status.CauseHandOver || s.Cause == status.CauseAfter)
}

// reweigh describes the app again if one of its nodes has got or lost other apps.
func (m *display) reweigh(a *app, old *status.App, load weights) *status.App {
	if !slices.ContainsFunc(old.Candidates, func(c status.Candidate) bool { return c.Weight != load[c.Node] }) {
		return old
	}
	if slices.ContainsFunc(a.Spec.Groups, func(equals []node.Name) bool { return len(equals) > 1 }) { // the weights choose among equals
		return m.describe(a, load)
	}
	next := *old
	next.Candidates = slices.Clone(old.Candidates)
	for i := range next.Candidates {
		next.Candidates[i].Weight = load[next.Candidates[i].Node]
	}
	return &next
}
