package machine

import (
	"github.com/regent/regent/policy/machine/internal/disk"
	"github.com/regent/regent/policy/machine/internal/lease"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// facts is what a node knows at one instant. Its methods are the questions, and a question changes nothing.
// Only Machine changes the facts. The decisions and the display ask the same questions, so they can't disagree.
//
// An answer may change without any input, as when a timeout ends. The question tells that to the collector.
// facts_test.go checks these rules.
type facts struct {
	cfg  Config
	now  Instant
	born Instant

	phase  NodePhase
	lease  lease.State
	bucket bucket
	disk   disk.State
	spec   spec
	files  files

	self        *member   // this node's session record, and other processes with this node's name
	members     []*member // all other nodes, sorted by name
	memberOf    map[node.Name]*member
	firstListed []node.Name    // see findFirstListed
	apps        []*app         // sorted by name
	orders      []*orderRecord // sorted by key

	allRuns         int // how many apps have a run
	distributedRuns int // how many of the runs have a claim

	remarks     status.Remarks
	fileSystems []FileSystem

	stall   span // the last slow renewal
	freeze  span // the last freeze of this process; the heartbeats of that time still wait
	outage  outage
	absence absence

	wardenFails   bool              // only for display
	monitoring    status.Monitoring // the same
	slowFailovers uint64
	proofsIgnored uint64 // see Status.ProofsIgnored

	collector *wakeups // belongs to the one who asks; nil: nobody wants to ask again
}

// snapshot returns the facts as they are now, for a reader in another goroutine. apps has a clone of each app.
// The caller keeps these clones, because a node may have thousands of apps.
//
// The snapshot shares records, specifications and heartbeats with the machine, which never changes them in place.
func (m *Machine) snapshot(apps []*app) facts {
	s := m.facts
	s.apps = apps
	s.self = new(*m.self)
	s.orders = cloneEach(m.orders)
	s.members = cloneEach(m.members)
	s.memberOf = make(map[node.Name]*member, len(s.members))
	for _, mb := range s.members {
		s.memberOf[mb.name] = mb
	}
	return s
}

func cloneEach[T any](list []*T) []*T {
	values, clones := make([]T, len(list)), make([]*T, len(list))
	for i := range list {
		values[i], clones[i] = *list[i], &values[i]
	}
	return clones
}
