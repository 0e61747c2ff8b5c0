package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/scope"
)

// A node that is cut off gets a command. The caller disconnects, or the command times out. When the node
// reconnects, the command must have no effect.
func TestAbandonedCommandsHaveNoLaterEffect(t *testing.T) {
	for name, cmd := range map[string]machine.Command{
		"stop":     {Verb: machine.VerbStop, App: "myapp", All: true},
		"takeover": {Verb: machine.VerbTakeover, App: "myapp"},
		"config":   {Verb: machine.VerbConfig},
	} {
		for _, leaves := range []bool{true, false} {
			c := threeNodes(t, often)
			for _, n := range c.nodes {
				n.kill()
				n.boot()
			}
			c.run(8 * time.Second)
			c.starts("n1", "n2", "n3")
			n3 := c.node("n3")
			n3.cut = true
			c.run(10 * time.Second)
			if cmd.Verb == machine.VerbConfig {
				cmd.Apply = c.applied([]policy.Spec{})
			}
			if cmd.Verb == machine.VerbConfig { // n3 must believe that the app is in use
				n3.call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
			}
			n3.call(cmd)
			c.run(5 * time.Second)
			if leaves {
				n3.step(machine.Cancel{ID: machine.CallID(n3.calls)})
			}
			c.muted = true
			c.run(time.Minute)
			c.muted = false
			n3.cut = false
			n3.snapshot()
			c.run(time.Minute)
			if on := c.alive(); len(on) != 1 || on[0] != "n1" {
				t.Errorf("%s, its caller leaves %t: it runs on %v\n%s", name, leaves, on, c.trace.String()[max(0, c.trace.Len()-3000):])
			}
		}
	}
}

// A new cluster has no quorum yet, and an operator gives a start command. When that command times out,
// --start must still apply.
func TestTimedOutStartDoesNotCancelTheStartAtBoot(t *testing.T) {
	scope.Slow(t)
	for _, manual := range []bool{false, true} {
		t.Run(fmt.Sprint(manual), func(t *testing.T) {
			c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
			c.lost = true
			c.bootAll()
			for _, n := range c.nodes {
				n.step(machine.Viewed{View: policy.View{Lost: "no majority"}})
			}
			if manual {
				c.starts("n1", "n2", "n3")
			}
			c.run(time.Minute)
			c.lost = false
			for _, n := range c.nodes {
				n.snapshot()
			}
			c.run(10 * time.Minute)
			c.starts("n1")
			c.wantCopies(1)
		})
	}
}

// An operator repeats a stop while there is no quorum.
func TestTimedOutStopsChangeNothing(t *testing.T) {
	scope.Slow(t)
	for _, stops := range []int{1, 2} {
		t.Run(fmt.Sprint(stops), func(t *testing.T) {
			c := threeNodes(t, often, "n1", "n2", "n3")
			c.lost = true
			c.run(10 * time.Second)
			for range stops {
				c.stopAll()
			}
			c.run(time.Minute)
			c.lost = false
			c.run(10 * time.Minute)
			c.wantCopies(1)
		})
	}
}

// After a power failure n1 is back first. An operator tries a start while n1 is in its barrier.
func TestStartInTheBarrierDoesNotCancelTheStartAtBoot(t *testing.T) {
	withAndWithout(t, "a start by hand", func(t *testing.T, manual bool) {
		c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1", "n2"))))
		c.sync = policy.Sync{Optional: []node.Name{"n2@h", "n3@h"}, Timeout: policy.Timeout(5 * time.Second), Defined: true}
		c.voters = 3
		c.bootAll()
		c.powerOff()
		c.node("n1").boot()
		if manual {
			c.starts("n1")
		}
		c.run(time.Minute)
		c.node("n3").boot()
		c.run(10 * time.Minute)
		c.wantCopies(1)
	})
}

// The app can't start on n1. A start or takeover command on n1 times out, and must not move the app
// later.
func TestTimedOutCommandDoesNotClearAFailedStart(t *testing.T) {
	scope.Slow(t)
	for _, verb := range []machine.Verb{machine.VerbStart, machine.VerbTakeover} {
		withAndWithout(t, string(verb), func(t *testing.T, called bool) {
			c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
			n1 := c.node("n1")
			n1.failStart = 1000
			c.bootAll()
			before := c.records[appKey].App.Owner
			n1.disconnect()
			if called {
				n1.call(machine.Command{Verb: verb, App: "myapp"})
			}
			c.run(5 * time.Minute)
			n1.reconnect()
			if c.records[appKey].App.Owner != before {
				c.failWithTrace("the copy on n2 was stopped")
			}
		})
	}
}

// A takeover with the restart type permanent times out. The app stays temporary, so no node exits when
// the app ends.
func TestTimedOutTakeoverKeepsTheRestartType(t *testing.T) {
	c := threeNodes(t, policy.Restart{}, "n1", "n2", "n3")
	n2 := c.node("n2")
	n2.disconnect()
	n2.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp", Type: policy.Permanent})
	c.run(time.Minute)
	n2.reconnect()
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
	n2.crash("", false)
	c.run(10 * time.Second)
	if n2.exit != nil {
		t.Errorf("n2 has ended: %s", n2.exit.Reason)
	}
}

// A takeover that succeeds is answered with success, however long the old copy needs to stop.
func TestTakeoverSucceedsAfterASlowStop(t *testing.T) {
	for _, stop := range []time.Duration{20 * time.Second, 30 * time.Second} {
		t.Run(stop.String(), func(t *testing.T) {
			c := threeNodes(t, often, "n1", "n2", "n3")
			c.node("n1").slowStop = stop
			c.see = func(s Seen) {
				if s.What == SeenReply && s.Err != nil {
					t.Errorf("the caller is told: %v", s.Err)
				}
			}
			c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
			c.run(time.Minute)
			c.runsOn(t, "n2")
		})
	}
}

// A start command times out on a standby that has no quorum. The command must not cut the failover
// timeout short later.
func TestTimedOutStartKeepsTheFailoverTimeout(t *testing.T) {
	withAndWithout(t, "a start", func(t *testing.T, start bool) {
		c := awaitingN1(t)
		c.node("n2").disconnect()
		if start {
			c.starts("n2")
		}
		c.run(5 * time.Minute)
		c.node("n2").reconnect()
		c.wantCopies(0)
	})
}
