package sim

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

var (
	flagNodes = flag.Int("nodes", 12, "TestLargeCluster: number of nodes")
	flagApps  = flag.Int("apps", 300, "TestLargeCluster: number of apps")
)

// large makes a cluster in which each app has a list of three nodes, and is started on these.
func large(seed uint64, nodes, apps int) *Knobs {
	c := newChance(seed, streamKnobs)
	k := &Knobs{DriftPPM: DriftPPM, Busy: 10, Audit: 4 * time.Second, Round: 15 * time.Second, Turn: 50 * time.Millisecond, ListMax: 3, Orders: true, Pauses: true}
	lease := policy.NewLease(6*time.Second, 0)
	lease.Heartbeat = time.Second
	for i := range nodes {
		k.Nodes = append(k.Nodes, node.Name(fmt.Sprintf("n%03d@sim", i)))
		k.Hosts, k.Leases, k.AutoStart = append(k.Hosts, i), append(k.Leases, lease), append(k.AutoStart, make([]bool, apps))
	}
	for i := range apps {
		s := &policy.Spec{
			App: policy.App(fmt.Sprintf("app%05d", i)), Timeout: pick(c, 0, policy.Timeout(time.Second)), Groups: k.drawGroups(c),
			Takeover: drawTakeover(c), OnCrashLoop: policy.CrashNextNode,
		}
		k.Specs, k.Apps = append(k.Specs, s), append(k.Apps, AppKnobs{Type: policy.Temporary, StartMax: 100 * time.Millisecond, StopMax: 100 * time.Millisecond})
		for _, n := range s.Nodes() {
			k.AutoStart[slices.Index(k.Nodes, n)][i] = true
		}
	}
	return k
}

// costs has the real time of the steps in one period.
type costs []time.Duration

func (c costs) String() string {
	slices.Sort(c)
	var sum time.Duration
	for _, d := range c {
		sum += d
	}
	return fmt.Sprintf("%d steps, mean %v, median %v, 99 %% below %v, longest %v", len(c), sum/time.Duration(len(c)), c[len(c)/2], c[len(c)*99/100], c[len(c)-1])
}

// The usual faults and invariants, and what a step costs.
func TestLargeCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	nodes, apps := *flagNodes, *flagApps
	w := New(*flagFrom, large(*flagFrom, nodes, apps))
	var steps costs
	w.timeStep = func(step func()) {
		begin := time.Now()
		step()
		steps = append(steps, time.Since(begin))
	}
	period := func(name string, run func()) {
		steps = nil
		if run(); w.check.Err() != nil {
			t.Fatalf("%s, at %v: %v", name, w.now, w.check.Err())
		}
		t.Logf("%s: %v", name, steps)
	}
	period("boot", func() {
		for _, a := range w.nodes {
			w.after(w.faulty.upTo(3*time.Second), func() { w.boot(a) })
		}
		w.runUntil(30 * time.Second)
	})
	if len(w.runs) != apps {
		t.Fatalf("%d of %d apps run", len(w.runs), apps)
	}
	period("idle", func() { w.runUntil(w.now + 10*time.Second) })

	m := w.nodes[0].m
	m.StatusFunc()()
	period("one node dies", func() {
		w.fall(w.nodes[1])
		w.runUntil(w.now + 15*time.Second)
	})
	begin := time.Now()
	build := m.StatusFunc()
	copied := time.Since(begin)
	if st := build(); len(st.Apps) != apps || st.Phase != machine.PhaseUp {
		t.Errorf("the status has %d apps", len(st.Apps))
	}
	t.Logf("the status after that: %v in the loop, %v outside", copied, time.Since(begin)-copied)

	period("faults", func() {
		r := w.storm()
		r.hole /= float64(apps) // a chance for each write; otherwise every node would load all records all the time
		w.begin(r)
		w.runUntil(w.now + w.Knobs.Round)
	})
	period("recovery", func() {
		w.rest()
		w.verify()
	})
	t.Logf("%+v", w.Stats)
}

// When the quorum returns, the nodes get their leases one after the other. The first one must not take all free apps.
func TestAppsSpreadWhenTheQuorumReturns(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	const nodes, apps, lease, seeds = 5, 100, 10 * time.Second, 12
	busiest := 0 // summed over all seeds: claims race, so a single run may be uneven
	for seed := range uint64(seeds) {
		w := New(seed+1, slowDisks(nodes, apps, time.Millisecond, lease))
		for _, a := range w.nodes {
			w.boot(a)
		}
		w.runUntil(4 * lease)
		w.round.outage = w.now + 2*lease
		w.crash(w.nodes[0])
		w.crash(w.nodes[1])
		w.runUntil(w.now + 5*lease)
		load := map[node.Name]int{}
		for _, r := range w.allRuns() {
			load[r.node.name]++
		}
		most := slices.Max(slices.Collect(maps.Values(load)))
		if busiest += most; most > 45 || len(w.allRuns()) != apps || w.check.Err() != nil {
			t.Errorf("seed %d: %v, %v", seed+1, load, w.check.Err())
		}
	}
	if busiest > 37*seeds {
		t.Errorf("the busiest of three nodes has %d of %d apps on average", busiest/seeds, apps)
	}
}
