package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/scope"
)

// These tests need no expected result. They change something that must not matter, and check that the
// simulation produces exactly the same events.

// Each test runs metamorphicSeeds simulations of metamorphicHours each.
const metamorphicSeeds, metamorphicHours = 12, 0.5

// sameSimulations runs each seed twice, as it is and with a change, and compares the two simulations.
func sameSimulations(t *testing.T, change func(*Knobs) (changed bool), disturb func(*World)) {
	t.Helper()
	changed, simulations := 0, uint64(metamorphicSeeds)
	if raceDetector || scope.Short(t) {
		simulations = 3
	}
	for seed := uint64(1); seed <= simulations; seed++ {
		plain := New(seed, NewKnobs(seed))
		was := plain.Simulate(metamorphicHours)
		k := NewKnobs(seed)
		if change(k) {
			changed++
		}
		w := New(seed, k)
		disturb(w)
		now := w.Simulate(metamorphicHours)
		if plain.Hash() != w.Hash() || plain.Stats != w.Stats || (was == nil) != (now == nil) {
			t.Errorf("seed %d: another simulation: %x, %v\n%+v\nwas %x, %v\n%+v", seed, w.Hash(), now, w.Stats, plain.Hash(), was, plain.Stats)
		}
	}
	if changed == 0 {
		t.Error("nothing was changed")
	}
}

func undisturbed(*World) {}

// Names of nodes and apps must not matter, except their order.
func TestRenamingNodesAndAppsChangesNothing(t *testing.T) {
	scope.Slow(t)
	names := []node.Name{"a@b", "arthur@x.example", "b@a", "zaphod-2@h", "zaphod_3@h", "zz@h", "zzz@h"}
	sameSimulations(t, func(k *Knobs) bool {
		other := map[node.Name]node.Name{}
		for i, n := range k.Nodes {
			other[n] = names[i]
		}
		rename := func(ns []node.Name) {
			for i := range ns {
				ns[i] = other[ns[i]]
			}
		}
		rename(k.Nodes)
		rename(k.Sync.Mandatory)
		rename(k.Sync.Optional)
		k.Poor, k.BadDisk = other[k.Poor], other[k.BadDisk]
		for i, s := range k.Specs {
			s.App = policy.App(fmt.Sprintf("app%02d", i))
			for _, g := range s.Groups {
				rename(g)
			}
		}
		k.joinApps()
		return true
	}, undisturbed)
}

// The nodes of a tuple have equal priority, so their order must not matter.
func TestOrderOfEqualNodesChangesNothing(t *testing.T) {
	scope.Slow(t)
	sameSimulations(t, func(k *Knobs) (changed bool) {
		for _, s := range k.Specs {
			for _, g := range s.Groups {
				slices.Reverse(g)
				changed = changed || len(g) > 1
			}
		}
		return changed
	}, undisturbed)
}

// An answer, a change of a record, a report about an app, a proof of death or a report of a closed
// connection may arrive twice. The duplicate must change nothing.
func TestDuplicateEventsChangeNothing(t *testing.T) {
	scope.Slow(t)
	sameSimulations(t, func(*Knobs) bool { return true }, func(w *World) { w.twice = true })
}

// A node may send only full heartbeats, or a brief heartbeat before each full one. This must not change
// where apps run. The simulations differ in details, so the test compares the placement whenever the
// cluster has settled.
func TestHeartbeatFormDoesNotChangePlacement(t *testing.T) {
	scope.Slow(t)
	for seed := range uint64(40) {
		plain := places(seed, heartbeatsUnchanged)
		for _, cut := range []heartbeatForm{heartbeatsMerged, heartbeatsSplit, heartbeatsTwice} {
			if got := places(seed, cut); got != plain {
				t.Errorf("seed %d: with heartbeats %s\n%swithout\n%s", seed, heartbeatFormNames[cut], got, plain)
			}
		}
	}
}

// places runs a cluster without faults and changes one thing at a time. It returns what ran where after
// each change.
func places(seed uint64, cut heartbeatForm) (text string) {
	c := newChance(seed, streamWork)
	k := small(2, time.Duration(c.IntN(2))*time.Second)
	k.Specs[1].Groups = [][]node.Name{{k.Nodes[2]}, {k.Nodes[0]}, {k.Nodes[1]}} // distinct priorities, so exactly one node is best
	w := New(seed, k)
	w.heartbeatForm = cut
	for _, a := range w.nodes {
		w.boot(a)
	}
	w.runUntil(settled(k))
	for range 8 {
		n := 1 + c.IntN(3)
		in := pick(c, killed(n), returned(n), cutOff(n), healed(), denied(n), allowed(n),
			told(machine.VerbStart, n), told(machine.VerbStop, n), told(machine.VerbTakeover, n))
		in.do(w)
		w.runUntil(w.now + settled(k))
		var there []string
		for _, r := range w.allRuns() {
			there = append(there, fmt.Sprintf(" %s on %s", r.app, r.node.name))
		}
		slices.Sort(there)
		text += fmt.Sprintln(in.name, there)
	}
	if v := w.check.Err(); v != nil {
		text += v.Error() + "\n"
	}
	return text
}
