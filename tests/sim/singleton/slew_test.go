package singleton

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// The store loses the claim of an owner that is cut off. A new candidate comes later, and asks the server how long ago that was.
func TestFastServerCausesNoSecondCopy(t *testing.T) {
	const lease = policy.ExternalTTL
	defer func() {
		if r := recover(); r != nil {
			t.Fatal(r)
		}
	}()
	for seed := range uint64(100) {
		w := quietWorld(seed)
		w.serverSlew = 226
		w.pass(2*lease + w.upTo(lease))
		old := w.running
		old.cutUntil = w.now + 3*lease
		w.disturb(3 * lease)
		oneOf(w, func() { w.loseBucket(0) }, func() { w.losePower(len(w.versions)) })()
		w.highest = 0 // no candidate can learn the epoch
		w.pass(w.upTo(lease))
		w.spawn(command, 0)
		w.pass(lease + time.Second)
		w.require(w.running != nil && w.running != old, "takeover: the new candidate does not run")
	}
}

func TestHandOverInAYoungBucketDoesNotWaitForASlew(t *testing.T) {
	w := quietWorld(1)
	w.pass(w.lease + time.Second/2)
	old := w.running
	w.spawn(command, 0)
	w.pass(time.Second / 2)
	w.kill(old.process, true)
	if w.pass(time.Second); w.running == nil || w.running == old {
		t.Error("the standby has not taken over")
	}
}

// quietWorld has a new bucket and one candidate.
func quietWorld(seed uint64) *world {
	w := &world{
		Rand: rand.New(rand.NewPCG(seed, 0)), claims: map[policy.Nonce]bool{},
		leases: []time.Duration{policy.ExternalTTL}, lease: policy.ExternalTTL, store: store{term: "first"},
	}
	w.loseBucket(0)
	w.spawn(command, 0)
	return w
}
