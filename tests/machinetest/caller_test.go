package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// A caller gives a command to a node that is cut off, and then disconnects. The node must not carry out
// the command an hour later, when the network is back.
func TestCutOffNodeDropsACommandWhoseCallerLeft(t *testing.T) {
	t.Run("takeover", func(t *testing.T) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		n3 := c.node("n3")
		c.node("n1").slowStop = time.Second
		n3.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
		c.run(100 * time.Millisecond) // now n1 has got the request
		n3.cut = true
		c.run(5 * time.Second)
		n3.step(machine.Cancel{ID: machine.CallID(n3.calls)})
		c.run(5 * time.Minute)
		c.runsOn(t, "n1")
		n3.cut = false
		n3.snapshot()
		c.run(time.Minute)
		c.runsOn(t, "n1")
	})
	t.Run("permit over restarts", func(t *testing.T) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		n3 := c.node("n3")
		n3.cut = true
		c.run(10 * time.Second)
		n3.call(machine.Command{Verb: machine.VerbPermit, App: "myapp", Persist: true})
		c.run(5 * time.Second)
		n3.step(machine.Cancel{ID: machine.CallID(n3.calls)})
		n3.cut = false
		n3.snapshot()
		c.run(time.Minute)
		if rec := c.records[policy.PermitKey("myapp")].Permit; rec != nil {
			t.Errorf("stored: %+v", rec.Nodes)
		}
	})
}

// The node keeps a command that has taken effect if its caller falls silent. It must not keep any other command.
func TestNodeSaysWhenACommandHasTakenEffect(t *testing.T) {
	for _, x := range []struct {
		on          string
		command     machine.Command
		needsQuorum bool
	}{
		{"n3", machine.Command{Verb: machine.VerbDrain, Node: "n1@h"}, true},
		{"n3", machine.Command{Verb: machine.VerbStop, App: "myapp", Cluster: true}, true},
		{"n3", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, true},
		{"n1", machine.Command{Verb: machine.VerbPermit, App: "myapp", Persist: true}, true},
		{"n1", machine.Command{Verb: machine.VerbRestart, App: "myapp"}, false},
	} {
		for _, cut := range []bool{false, true} {
			c := threeNodes(t, often, "n1", "n2", "n3")
			n := c.node(x.on)
			c.node("n1").slowStop, n.cut, n.effective = time.Second, cut, nil
			n.call(x.command)
			c.run(500 * time.Millisecond)
			if want := !cut || !x.needsQuorum; slices.Equal(n.effective, []machine.CallID{machine.CallID(n.calls)}) != want {
				t.Errorf("%s, cut off: %v: the calls %v have taken effect", x.command.Verb, cut, n.effective)
			}
		}
	}
}

// A node that has lost its view of the records reads the record first. Only then may it answer that
// there is nothing to do.
func TestOutdatedNodeReadsTheRecordBeforeItAnswers(t *testing.T) {
	behind := func(n *testNode) {
		n.deaf = true
		n.step(machine.Viewed{View: policy.View{Lost: "reconnecting"}})
	}
	t.Run("stop", func(t *testing.T) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		stop := machine.Command{Verb: machine.VerbStop, App: "myapp", All: true}
		c.node("n1").call(stop)
		c.run(5 * time.Second)
		behind(c.node("n3"))
		c.starts("n1")
		c.runsOn(t, "n1")
		c.node("n3").call(stop)
		c.run(10 * time.Second)
		if on := c.alive(); len(on) != 0 {
			t.Errorf("it runs on %v", on)
		}
	})
	for _, before := range []bool{false, true} {
		name := map[bool]string{false: "start", true: "start where it was started before"}[before]
		t.Run(name, func(t *testing.T) {
			c := threeNodes(t, often, "n1", "n2")
			if before {
				c.starts("n3")
			}
			behind(c.node("n3"))
			c.node("n1").call(machine.Command{Verb: machine.VerbStop, App: "myapp", All: true})
			c.run(100 * time.Millisecond)
			c.node("n3").call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
			c.run(10 * time.Second)
			if on := c.alive(); len(on) != 1 {
				t.Errorf("it runs on %v", on)
			}
		})
	}
}

// A node has booted without a quorum. The caller of a local start disconnects, which must cancel the
// start.
func TestLocalStartIsCancelledWhenItsCallerLeaves(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.voters = 3
	c.bootAll()
	c.powerOff()
	n1 := c.node("n1")
	n1.boot()
	c.starts("n1")
	c.run(time.Minute)
	n1.step(machine.Cancel{ID: machine.CallID(n1.calls)})
	c.run(10 * time.Minute)
	c.wantCopies(0)
	c.node("n2").boot()
	c.run(time.Minute)
	c.wantCopies(0)
}

// A node that is cut off gets a start and a takeover. Both callers disconnect, which must cancel both
// commands.
func TestStartAndTakeoverAreCancelledWhenCallersLeave(t *testing.T) {
	withAndWithout(t, "a takeover", func(t *testing.T, takeover bool) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		n1 := c.node("n1")
		n1.reboot()
		c.runsOn(t, "n2")
		n1.disconnect()
		c.starts("n1")
		start := n1.calls
		if takeover {
			n1.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
		}
		for id := start; id <= n1.calls; id++ {
			n1.step(machine.Cancel{ID: machine.CallID(id)})
		}
		c.run(5 * time.Minute)
		n1.reconnect()
		c.runsOn(t, "n2")
	})
}

// A takeover and then a start wait at a node that is cut off. The caller of the takeover leaves.
func TestCancelledTakeoverIsDroppedEvenIfAStartWaits(t *testing.T) {
	withAndWithout(t, "a start", func(t *testing.T, start bool) {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.bootAll()
		n3 := c.node("n3")
		n3.disconnect()
		n3.step(machine.Command{ID: 90, Verb: machine.VerbTakeover, App: "myapp"})
		if start {
			c.starts("n3")
		}
		n3.step(machine.Cancel{ID: 90})
		n3.reconnect()
		if on := c.hosts("myapp"); len(on) != 1 || on[0] != "n1" {
			c.failWithTrace("myapp was moved")
		}
	})
}

// n3 is cut off and has missed a change of the specification. Its outdated copy of the records therefore
// looks as if the requested rollback were already done.
func TestRollbackAtACutOffNodeIsGivenUp(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.applyAt("n1", myappSpec)
	c.node("n3").disconnect()
	c.applyAt("n1", specOf("myapp", "n2"))
	c.applyAt("n3", myappSpec)
	c.run(time.Minute)
	c.wantInTrace("n3 reply 1: given up")
}

func TestStartWithAFullDiskIsAnswered(t *testing.T) {
	for lasting, copies := range map[bool]int{false: 0, true: 1} {
		c := clusterWith(t, distributedApp(myappSpec))
		c.bootAll()
		n1 := c.node("n1")
		n1.diskFull = true
		n1.call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: lasting})
		c.run(time.Minute)
		c.wantInTrace("its state file can't be written")
		n1.diskFull = false
		c.run(time.Minute)
		c.wantCopies(copies)
	}
}

// A node that does not run the app only remembers the permission. Here the first start waits
// for n1.
func TestPermitFalseAtAStandbyIsAnsweredAtOnce(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	c.starts("n2", "n3")
	c.node("n3").step(machine.Command{ID: 91, Verb: machine.VerbPermit, App: "myapp"})
	c.run(time.Second)
	c.wantInTrace("n3 reply 91: ok")
}

// The app has failed on n1. A takeover there is refused, since the disk is full. When the disk has room
// again, the app must still not move to n1.
func TestRefusedTakeoverKeepsTheFailure(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	n1 := c.node("n1")
	n1.failStart = 1
	c.bootAll()
	c.runsOn(t, "n2")
	n1.diskFull = true
	n1.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(time.Minute)
	c.wantInTrace("its state file can't be written")
	n1.diskFull = false
	c.run(time.Minute)
	c.runsOn(t, "n2")
}

// n3 has written a command to the store, and is cut off before it sees the result.
func TestWrittenCommandIsAnsweredAfterACut(t *testing.T) {
	for verb, cutAfter := range map[machine.Verb]time.Duration{machine.VerbStop: time.Second, machine.VerbTakeover: 3 * time.Second} {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.bootAll()
		n3 := c.node("n3")
		c.node("n1").slowStop, n3.slowStart = 2*time.Second, 2*time.Second
		n3.call(machine.Command{Verb: verb, App: "myapp", All: verb == machine.VerbStop})
		c.run(cutAfter)
		n3.disconnect()
		c.run(20 * time.Second)
		c.wantInTrace("so the result is unknown")
	}
}

// A better node got a start command, but does not own the app yet. A later takeover command on n3 wins.
func TestTakeoverOverrulesAnEarlierStart(t *testing.T) {
	for name, before := range map[string]func(*cluster){
		"the owner is awaited": func(c *cluster) {
			c.node("n1").kill()
			c.run(10 * time.Second)
			c.node("n2").reboot()
		},
		"the owner still stops": func(c *cluster) {
			c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
			c.run(time.Second)
			c.node("n2").slowStop = 30 * time.Second
			c.node("n1").reboot()
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := clusterWith(t, permanentApp(policy.Infinite))
			c.bootAll()
			before(c)
			c.run(10 * time.Second)
			c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
			c.run(time.Minute)
			c.runsOn(t, "n3")
		})
	}
}

// n2 requests a takeover and then loses its lease. n2 repeats the request only if the caller still
// waits.
func TestTakeoverIsNotRepeatedWithoutItsCaller(t *testing.T) {
	withAndWithout(t, "a caller who leaves", func(t *testing.T, leaves bool) {
		c := threeNodes(t, often, "n1", "n2", "n3")
		c.node("n1").slowStop = 5 * time.Second
		n2, want := c.node("n2"), "n2"
		n2.call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
		c.run(time.Second)
		if leaves {
			n2.step(machine.Cancel{ID: machine.CallID(n2.calls)})
			want = "n1"
		}
		n2.disconnect()
		c.runsOn(t, "n1")
		n2.reconnect()
		c.runsOn(t, want)
	})
}

// A write that is in flight can't be cancelled. So the history must not report that an abandoned config
// apply had no effect.
func TestAbandonedApplyMayStillTakeEffect(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	n1 := c.node("n1")
	n1.cut = true
	n1.call(machine.Command{Verb: machine.VerbConfig, Apply: c.applied([]policy.Spec{specOf("myapp", "n2")})})
	n1.step(machine.Cancel{ID: machine.CallID(n1.calls)})
	c.wantInTrace("the command may still take effect")
}

func TestTakeoverFailsIfThePermissionIsWithdrawn(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2")
	c.node("n1").slowStop = 5 * time.Second
	c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(time.Second)
	c.node("n2").call(machine.Command{Verb: machine.VerbPermit, App: "myapp"})
	c.run(15 * time.Second)
	c.wantInTrace("may no longer run on n2@h")
	c.runsOn(t, "n1")
}
