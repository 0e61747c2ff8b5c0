package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// slowDisks makes a cluster without faults. Its store writes one value after the other. The parameter
// sync is the duration of one write.
func slowDisks(nodes, apps int, sync, lease time.Duration) *Knobs {
	k := &Knobs{Busy: 1, Audit: time.Second, Round: time.Hour, DiskSync: sync}
	outage := policy.EmbeddedKVOutage * lease / policy.EmbeddedTTL
	for i := range nodes {
		k.Nodes = append(k.Nodes, node.Name(fmt.Sprintf("n%02d@sim", i)))
		k.Hosts, k.Leases = append(k.Hosts, i), append(k.Leases, policy.NewLease(lease, outage))
		k.AutoStart = append(k.AutoStart, make([]bool, apps))
		for j := range apps {
			k.AutoStart[i][j] = true
		}
	}
	for i := range apps {
		k.Specs = append(k.Specs, &policy.Spec{App: appName(i), Takeover: policy.Exclusive, Groups: [][]node.Name{k.Nodes}})
		k.Apps = append(k.Apps, AppKnobs{Type: policy.Temporary, StartMax: 100 * time.Millisecond, StopMax: 100 * time.Millisecond})
	}
	return k
}

// simulate runs the cluster for d. It returns how many leases ran out, how long it took until all apps
// ran, and the duration of the slowest renewal.
func (k *Knobs) simulate(t *testing.T, d time.Duration) (fenced int, began, renewal time.Duration) {
	t.Helper()
	w := New(1, k)
	for _, a := range w.nodes {
		w.boot(a)
	}
	for w.now < d {
		w.runUntil(w.now + time.Second)
		if began == 0 && len(w.allRuns()) == len(k.Specs) {
			began = w.now
		}
		for _, a := range w.nodes {
			renewal = max(renewal, a.m.Status().Renewal)
		}
	}
	if err := w.check.Err(); err != nil {
		t.Error(err)
	}
	if len(w.allRuns()) < len(k.Specs) {
		began = 0
	}
	return w.Stats.Fenced, began, renewal
}

// TestLeasesHoldWithSlowDisks gives all voters slow disks. Ten nodes keep the default lease with disks
// that need up to 100 ms for a write. With slower disks they need the longer lease that they ask for.
func TestLeasesHoldWithSlowDisks(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	for _, sync := range []time.Duration{20 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond} {
		fenced, began, renewal := slowDisks(10, 10, sync, policy.EmbeddedTTL).simulate(t, 5*time.Minute)
		t.Logf("%v: all run after %v, renewals take up to %v", sync, began, renewal)
		if fenced > 0 || began == 0 {
			t.Errorf("%v: %d leases ran out", sync, fenced)
		}
	}
	for _, sync := range []time.Duration{150 * time.Millisecond, 200 * time.Millisecond} {
		fenced, _, renewal := slowDisks(10, 10, sync, policy.EmbeddedTTL).simulate(t, time.Minute)
		lease := policy.LeaseFor(renewal)
		if fenced == 0 || lease <= policy.EmbeddedTTL {
			t.Errorf("%v: holds with the default lease, and the nodes ask for %v", sync, lease)
		}
		fenced, began, renewal := slowDisks(10, 10, sync, lease).simulate(t, 20*time.Minute)
		t.Logf("%v: with %v all run after %v, renewals take up to %v", sync, lease, began, renewal)
		if fenced > 0 || began == 0 {
			t.Errorf("%v: %d leases of %v ran out", sync, fenced, lease)
		}
	}
}
