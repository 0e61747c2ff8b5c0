package machine

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

func TestFailedCleanupBlocksUntilReset(t *testing.T) {
	r := newRig(t, config(func(c *Config) { c.Apps[0].Restart = policy.Restart{Max: 3, Within: time.Minute} }))
	id, _ := r.owns()
	r.step(CleanupFailed{Run: id, Error: "busy"})
	r.quiet()
	r.step(Exited{Run: id, Reason: "crashed"})
	r.ok(r.write(OpRelease))
	r.pass(2 * failurePause)
	r.quiet()
	if s := r.m.Status().Apps[0]; s.State != status.AppBlocked || !strings.Contains(s.Error, "busy. Fix the cause, then run: regent reset app") {
		t.Errorf("status = %+v", s)
	}

	r.call(VerbReset)
	r.quiet()
	r.step(CleanupRetried{App: theApp, Error: "still busy"})
	if err := r.answer(); err == nil || !errors.Is(err, RefuseBlocked) {
		t.Errorf("reset = %v", err)
	}
	r.quiet()

	r.call(VerbReset)
	r.step(CleanupRetried{App: theApp})
	if err := r.answer(); err != nil {
		t.Error(err)
	}
	r.ok(r.write(OpClaim))
	r.start()
}

func TestNodeWithFailedCleanupTakesNoApp(t *testing.T) {
	r := newRig(t, config(func(c *Config) { c.Apps[0].CleanupError = "busy" }))
	r.follow()
	r.call(VerbTakeover)
	if err := r.answer(); err == nil || !errors.Is(err, RefuseBlocked) {
		t.Errorf("takeover = %v", err)
	}
	r.put(free(4))
	r.pass(time.Second)
	r.quiet()
}

// A node that hangs is killed early, so that its warden has the time for the cleanups.
func TestLeaseLeavesTimeForCleanups(t *testing.T) {
	r := newRig(t, manualRenew, config(func(c *Config) { c.Lease = c.Lease.WithCleanup(time.Second) }))
	r.owns()
	expires := r.m.session.acked.Add(r.lease().TTL)
	if left := expires.Sub(r.m.KillDeadline()); left < time.Second+r.lease().Kill {
		t.Errorf("the warden has only %v", left)
	}
	r.fenceNow()
	r.step(CleanupBegun{Run: r.killed()})
	for end := r.now.Add(time.Second); r.now < end; r.jump(r.m.Wake().Sub(r.now)) {
		if killDeadline := r.m.KillDeadline(); killDeadline < r.m.Wake().Add(r.lease().Kill) || killDeadline > r.now.Add(r.lease().Late+r.lease().Kill) {
			t.Fatalf("the node has %v, and wakes in %v", killDeadline.Sub(r.now), r.m.Wake().Sub(r.now))
		}
	}
	if r.jump(time.Second); r.m.KillDeadline() > expires {
		t.Errorf("the node outlives its lease by %v", r.m.KillDeadline().Sub(expires))
	}
}

// The node may hang before it has killed its apps, or before it has begun their cleanups.
func TestNodeGetsNoTimeForACleanupThatHasNotBegun(t *testing.T) {
	r := newRig(t, manualRenew, config(func(c *Config) { c.Lease = c.Lease.WithCleanup(time.Second) }))
	r.owns()
	expires := r.m.session.acked.Add(r.lease().TTL)
	r.fenceNow()
	r.killed()
	r.jump(r.lease().Kill)
	if left := expires.Sub(r.m.KillDeadline()); left < time.Second {
		t.Errorf("the warden has only %v", left)
	}
}

// The time for killing is not time for cleanups. If the node hangs after a slow kill, the warden still
// needs all the time for the cleanups.
func TestSlowKillLeavesTheTimeForCleanups(t *testing.T) {
	r := newRig(t, manualRenew, config(func(c *Config) { c.Lease = c.Lease.WithCleanup(time.Second) }))
	r.owns()
	expires := r.m.session.acked.Add(r.lease().TTL)
	r.fenceNow()
	run := r.killed()
	r.jump(r.lease().Kill)
	r.step(CleanupBegun{Run: run})
	if left := expires.Sub(r.m.KillDeadline()); left < time.Second {
		t.Errorf("the warden has only %v", left)
	}
}
