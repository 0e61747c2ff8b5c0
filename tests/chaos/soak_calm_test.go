//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// TestCalmSoak applies random stalls and loads, and no other fault. No app may be killed, and no node
// may end. The first half of the time has embedded servers, and the second half three external ones.
func TestCalmSoak(t *testing.T) {
	if *calmFor <= 0 {
		t.Skip("SKIPPED: stalls and loads a cluster for as long as it is told, as root: make soak-calm")
	}
	need(t)
	seed := cmp.Or(*soakSeed, 1+rand.Uint64N(1_000_000))
	t.Logf("seed %d: make soak-calm DURATION=%v SEED=%d", seed, *calmFor, seed)
	t.Run("embedded", func(t *testing.T) { calmSoak(t, calmPlan(0), seed) })
	t.Run("external", func(t *testing.T) { calmSoak(t, calmPlan(3), seed) })
}

// calmPlan is ownersPlan with a volume for each host.
func calmPlan(external int) plan {
	p := ownersPlan()
	p.external, p.before = external, confine
	for i := range 3 + external {
		p.volumes = append(p.volumes, []int{i + 1})
	}
	return p
}

// ownersPlan has three nodes, which each prefer one of three apps.
func ownersPlan() plan {
	p := plan{apps: []string{"one", "two", "three"}}
	p.yaml = func(app func(string) string) string {
		return fmt.Sprintf(`distributed:
  - {app: one, timeout: 0s, nodes: [node1@h1, node2@h2, node3@h3]}
  - {app: two, timeout: 0s, nodes: [node2@h2, node3@h3, node1@h1]}
  - {app: three, timeout: 0s, nodes: [node3@h3, node1@h1, node2@h2]}
apps: {one: %s, two: %[1]s, three: %[1]s}
`, app(""))
	}
	return p
}

func calmSoak(t *testing.T, p plan, seed uint64) {
	r := newRun(t, &row{name: t.Name(), plan: p, unprobed: true})
	rnd := rand.New(rand.NewPCG(seed, uint64(p.external)))
	r.atHome()
	first := r.rec.alive("")
	for end := time.Now().Add(*calmFor / 2); time.Now().Before(end) && len(r.faults) == 0; {
		r.hitAt = trace.Now()
		what := r.burden(rnd)
		t.Logf("%s: %s s", what, seconds(trace.Now().Sub(r.hitAt)))
		r.storeIsBack()
		r.renewed() // otherwise two stalls would count as one
		time.Sleep(2*time.Second + time.Duration(rnd.Int64N(int64(5*time.Second))))
		for _, r.old = range first {
			r.kept()
		}
		r.noNodeEnded()
		r.notes = nil
	}
	res := r.judge()
	t.Log(&res)
}

// burden applies one random stall or load from its beginning to its end, and returns its name.
func (r *run) burden(rnd *rand.Rand) (what string) {
	m := r.nodes[1+rnd.IntN(3)]
	f := rnd.Float64()
	length := time.Second + time.Duration(f*f*float64(stallMax-5*time.Second)) // short ones are frequent
	if rnd.IntN(4) == 0 {
		defer r.spin(m.host)()
		what = "busy processors, and "
	}
	switch rnd.IntN(6) {
	case 0:
		h, megabytes := r.net.hosts[1+rnd.IntN(len(r.volumes))], 256+rnd.IntN(1792)
		r.flood(h, megabytes)
		return what + fmt.Sprintf("%d MB are written on %s", megabytes, h.name)
	case 1:
		r.starve(m)
		return what + m.name + " runs out of memory"
	case 2, 3:
		r.stall(r.volumes, func() { time.Sleep(length) })
		return what + "all disks stall"
	}
	var some []*volume
	var names []string
	for _, i := range rnd.Perm(len(r.volumes))[:1+rnd.IntN(len(r.volumes)-1)] {
		some, names = append(some, r.volumes[i]), append(names, r.net.hosts[i+1].name)
	}
	r.stall(some, func() { time.Sleep(length) })
	return what + fmt.Sprint("the disks of ", names, " stall")
}
