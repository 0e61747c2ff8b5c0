package machine

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/fitness"
	"github.com/regent/regent/policy/status"
)

func TestFailedCleanupBlocksUntilReset(t *testing.T) {
	r := newRig(t, config(func(c *Config) { c.Apps[0].Restart = policy.Restart{Max: 3, Within: time.Minute} }))
	id, _ := r.owns()
	r.step(CleanupFailed{Run: id, Error: "busy"})
	r.quiet()
	r.step(Exited{Run: id, Reason: "crashed"})
	r.ok(r.write(OpRelease))
	r.pass(2 * fitness.FirstPause)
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
	r.ok(r.write(OpMarkClean))
	if err := r.answer(); err != nil {
		t.Error(err)
	}
	r.ok(r.write(OpClaim))
	r.start()
}

// The start at boot waits for minutes, because the app has just made its nodes exit.
func TestResetDoesNotWaitForAStartAtBoot(t *testing.T) {
	r := newRig(t)
	now := r.m.cfg.Wall()
	r.put(policy.AppRecord{
		App: theApp, Want: policy.WantStopped, Error: "the start hangs", Owner: policy.Slot{Epoch: 1},
		Ended:   []policy.EndedNode{{Node: n1, At: now}, {Node: n2, At: now}},
		Unclean: policy.Unclean{Node: n1, Epoch: 1, Error: "busy", Blocks: true},
	})
	r.call(VerbStart, func(c *Command) { c.AtBoot = true })
	r.pass(time.Second)
	r.quiet()

	r.call(VerbReset)
	r.ok(r.write(OpMarkClean))
	if err := r.answer(); err != nil {
		t.Error(err)
	}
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
	expires := r.m.lease.DeadlineByStore().Add(-r.lease().Fence()).Add(r.lease().TTL)
	if left := expires.Sub(r.m.KillDeadline()); left < time.Second+r.lease().Kill {
		t.Errorf("the warden has only %v", left)
	}
	r.fenceNow()
	run := r.killed()
	r.step(CleanupBegun{Run: run})
	r.step(CleanupDetached{Run: run})
	if left := r.m.KillDeadline().Sub(r.now); left < time.Second+r.lease().Kill {
		t.Errorf("the node has only %v", left)
	}
	if r.jump(time.Second); r.m.KillDeadline() > expires {
		t.Errorf("the node outlives its lease by %v", r.m.KillDeadline().Sub(expires))
	}
}

// The node may hang before it has killed its apps, or before it has begun their cleanups.
func TestNodeGetsNoTimeForACleanupThatHasNotBegun(t *testing.T) {
	r := newRig(t, manualRenew, config(func(c *Config) { c.Lease = c.Lease.WithCleanup(time.Second) }))
	r.owns()
	expires := r.m.lease.DeadlineByStore().Add(-r.lease().Fence()).Add(r.lease().TTL)
	r.fenceNow()
	r.killed()
	r.jump(r.lease().Kill)
	if left := expires.Sub(r.m.KillDeadline()); left < time.Second {
		t.Errorf("the warden has only %v", left)
	}
}

// A node starts no cleanup while it hangs. So the warden still needs all the time for the cleanups.
func TestShortHangsLeaveTheTimeForCleanups(t *testing.T) {
	r := newRig(t, manualRenew, config(func(c *Config) { c.Lease = c.Lease.WithCleanup(time.Second) }))
	r.owns()
	expires := r.m.lease.DeadlineByStore().Add(-r.lease().Fence()).Add(r.lease().TTL)
	r.fenceNow()
	r.step(CleanupBegun{Run: r.killed()})
	for hang := range 2 {
		r.jump(r.lease().Late)
		if left := expires.Sub(r.m.KillDeadline()); left < time.Second {
			t.Errorf("after hang %d the warden has only %v", hang+1, left)
		}
	}
}

func TestNodeGetsTimeToLaunchManyCleanups(t *testing.T) {
	const launch = 250 * time.Millisecond
	r := newRig(t, manualRenew, config(func(c *Config) {
		c.Lease = c.Lease.WithCleanup(time.Second)
		c.Lease.Launch = launch
	}))
	r.owns()
	expires := r.m.lease.DeadlineByStore().Add(-r.lease().Fence()).Add(r.lease().TTL)
	r.fenceNow()
	r.killed()
	if left := r.m.KillDeadline().Sub(r.now); left < r.lease().Kill+launch {
		t.Errorf("the node has only %v", left)
	}
	if left := expires.Sub(r.m.KillDeadline()); left < time.Second-launch {
		t.Errorf("the warden has only %v", left)
	}
}
