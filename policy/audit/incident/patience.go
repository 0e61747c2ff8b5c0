package incident

import (
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// How long may a trouble last before somebody is told? As long as it takes when all goes well.

const (
	brief = 30 * time.Second // an app is down, or a node is lost
	usual = time.Minute

	forFailover = 2 * time.Minute  // regent is bringing an app back after a fault
	forMove     = 10 * time.Minute // nothing has failed: an app moves, or starts for the first time
	forRestart  = 3 * time.Minute  // a node has shut down in an orderly way
	forRepair   = 30 * time.Minute // a drained node
)

// patienceOfKind has the troubles that an admin's work brings with it, or that end by themselves.
var patienceOfKind = map[trouble.Kind]time.Duration{
	trouble.NodeDown:    brief,
	trouble.VotersDown:  brief,
	trouble.Interrupted: forFailover, // an upgrade of its package restarts it
	trouble.Restoring:   forMove,
	trouble.NoNotifier:  forRestart, // the admin sets up one machine after the other
	trouble.NoHTTP:      forRestart,
	trouble.FilesWrong:  15 * time.Minute,
	trouble.Replaced:    15 * time.Minute,
	trouble.FirstCopy:   time.Hour,
	trouble.Paused:      time.Hour, // these two are sent because people forget them
	trouble.Drained:     12 * time.Hour,
}

// care remembers the nodes on which an admin works. A node that has left looks like any other while it boots.
type care map[node.Name]careOfNode

type careOfNode struct {
	patience time.Duration
	last     time.Time
}

func (c care) observe(d *status.Document, now time.Time) {
	for _, n := range d.Nodes {
		old, isInCare := c[n.Name]
		switch {
		case n.Drained:
			c[n.Name] = careOfNode{forRepair, now}
		case n.State == status.NodeLeft, isInCare && n.State == status.NodeSyncing:
			c[n.Name] = careOfNode{max(old.patience, forRestart), now}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		if now.Sub(c[name].last) > aftermath { // its copies have had time to catch up
			delete(c, name)
		}
	}
}

// patienceFor ignores the care of nodes.
func patienceFor(d *status.Document, t trouble.Trouble, c care) time.Duration {
	if a := d.FindApp(t.App); a != nil && isOutage(t.Kind) && isUnderWay(a) {
		return patienceForChange(d, a, c)
	}
	if patience, ok := patienceOfKind[t.Kind]; ok {
		return patience
	}
	switch {
	case isMark(d, t):
		return forRestart
	case t.Level == trouble.Down:
		return brief
	}
	return usual
}

func isOutage(k trouble.Kind) bool { return k == trouble.AppDown || k == trouble.AppChanging }

// isUnderWay reports whether regent is about to bring an app back. It can't bring back the machine that has the data.
func isUnderWay(a *status.App) bool {
	if a.State == status.AppWaiting {
		return a.Cause != status.CauseAwaitsData && a.Fault != fault.NoData
	}
	return a.IsChanging()
}

func patienceForChange(d *status.Document, a *status.App, c care) time.Duration {
	isLost := func(n node.Name) bool {
		_, isInCare := c[n]
		return n != "" && !d.NodeState(n).Alive() && !isInCare
	}
	hasFailed := func(b *status.App) bool {
		return b.State == status.AppFailingOver || b.Restarts > 0 || isLost(b.From)
	}
	var movers []*status.App // an app that waits is as patient as those for which it waits
	for _, name := range awaitedBy(d, a) {
		if b := d.FindApp(name); b != nil && b.IsChanging() {
			movers = append(movers, b)
		}
	}
	if len(movers) == 0 || slices.ContainsFunc(movers, hasFailed) {
		return forFailover
	}
	return forMove
}

// isMark reports whether a trouble only remembers crashes, and so outlasts a short outage until the app has run well.
func isMark(d *status.Document, t trouble.Trouble) bool {
	if t.Kind != trouble.StandbyUnable {
		return t.Kind == trouble.Crashing
	}
	a := d.FindApp(t.App)
	return a != nil && a.Candidate(t.Node).Standing == status.StandingFailed
}
