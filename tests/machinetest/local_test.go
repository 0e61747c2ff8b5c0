package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

// refiledWithoutN3 makes myapp distributed by changing the config files, while n3 runs it and is cut
// off.
func refiledWithoutN3(t *testing.T, rules policy.Rules) *cluster {
	base := baseSpec
	base.Rules = rules
	c := clusterWith(t, distributedApp(base), startedAtBoot(localApp))
	c.bootAll()
	c.node("n3").disconnect()
	c.node("n1").kill()
	c.node("n2").kill()
	c.apps[1].Spec = &myappSpec
	c.node("n1").boot()
	c.node("n2").boot()
	c.run(time.Minute)
	c.runsOn(t, "n3")
	return c
}

func TestNewFilesWaitForALocalCopy(t *testing.T) {
	scope.Slow(t)
	t.Run("until its node is back", func(t *testing.T) {
		c := refiledWithoutN3(t, policy.ErlangRules)
		c.node("n3").reconnect()
		c.wantInTrace("n3 exit 6")
		c.runsOn(t, "n1")
		c.supervise(time.Minute)
		c.runsOn(t, "n1")
	})
	t.Run("until its node is back, and stays up", func(t *testing.T) {
		c := refiledWithoutN3(t, policy.RegentRules)
		c.node("n3").reconnect()
		c.wantTracedTimes(0, "exit")
		c.runsOn(t, "n1")
	})
	t.Run("until its node is back, and hears the others before it has a session", func(t *testing.T) {
		c := refiledWithoutN3(t, policy.ErlangRules)
		n3 := c.node("n3")
		n3.cut, n3.serverIsolated, n3.readsNothing = false, true, true
		c.run(5 * time.Second)
		n3.serverIsolated = false
		n3.reconnect()
		c.wantInTrace("n3 exit 6")
		c.node("n1").reboot()
		c.runsOn(t, "n1")
	})
	t.Run("until its node is back with an empty and full disk", func(t *testing.T) {
		c := refiledWithoutN3(t, policy.ErlangRules)
		n3 := c.node("n3")
		n3.kill()
		n3.memory, n3.diskFull = machine.Memory{}, true
		n3.boot()
		c.run(time.Minute)
		c.runsOn(t, "n1")
	})
	t.Run("until the operator removes its session record", func(t *testing.T) {
		c := refiledWithoutN3(t, policy.ErlangRules)
		c.node("n3").kill()
		c.damage(policy.NodeKey("n3@h"))
		c.run(time.Minute)
		c.runsOn(t, "n1")
	})
}

// n3 is told to start a local app just after it was cut off. Its lease has not run out yet.
func TestNoLocalStartJustAfterACut(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	c.node("n3").cut = true
	c.starts("n3")
	c.run(10 * time.Second)
	c.applyAt("n1", baseSpec, myappSpec)
	c.starts("n1")
	c.run(time.Minute)
	c.runsOn(t, "n1")
	c.wantInTrace("could not be written in time")
}

// The machine of n3 dies without a local copy. n1 has restarted since, and has had no heartbeat from n3.
func TestDeadMachineWithoutALocalCopyBlocksNothing(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(localApp))
	c.bootAll()
	c.stopAll()
	c.node("n3").kill()
	c.node("n1").reboot()
	c.stopAll()
	c.applyAt("n1", baseSpec, myappSpec)
	c.starts("n1", "n2")
	c.run(time.Minute)
	c.wantCopies(1)
}

func TestLocalStopIsAnsweredIfAStartOvertakesIt(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(localApp))
	c.bootAll()
	c.node("n1").slowStop = 5 * time.Second
	c.node("n1").call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
	c.starts("n1")
	c.run(time.Minute)
	c.wantCopies(3)
	c.wantInTrace("started again")
}

func (c *cluster) wantInTrace(text string) {
	c.t.Helper()
	if !strings.Contains(c.trace.String(), text) {
		c.failWithTrace("nobody has said: " + text)
	}
}

// The app is local for a while. In that time the nodes lose their disks, and later the bucket.
func TestEpochsStillGrowAfterTheAppWasLocal(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.stopAll()
	c.applyAt("n1", baseSpec)
	last := c.records[appKey].App.High
	c.powerOff()
	c.apps[1] = localApp
	for _, n := range c.nodes {
		n.memory = machine.Memory{}
	}
	c.bootAll()
	c.loseTheBucket()
	c.run(time.Minute)
	c.applyAt("n1", baseSpec, myappSpec)
	c.starts("n1")
	c.run(time.Minute)
	if got := c.records[appKey].App.Owner.Epoch; got <= last {
		t.Errorf("epoch %d follows epoch %d", got, last)
	}
}

// An earlier call of -eval has taken long, and the node was cut off meanwhile.
func TestLocalStartByEvalSurvivesANetworkCut(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec), localApp)
	c.bootAll()
	n1 := c.node("n1")
	n1.disconnect()
	n1.call(machine.Command{Verb: machine.VerbStart, App: "myapp", AtBoot: true})
	c.run(time.Minute)
	c.wantCopies(0)
	n1.reconnect()
	c.runsOn(t, "n1")
}

// The app has become local while n2 was away. n2 gets a session before its copy of the records shows
// the change.
func TestNoClaimByAMirrorFromBeforeTheSession(t *testing.T) {
	my := specOf("myapp", "n3", "n2")
	my.Timeout = policy.Timeout(5 * time.Second)
	c := clusterWith(t, distributedApp(baseSpec), startedAtBoot(distributedApp(my)))
	c.bootAll()
	c.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
	c.node("n3").call(machine.Command{Verb: machine.VerbShutdown})
	c.run(time.Second)
	n2 := c.node("n2")
	n2.cut = true
	c.apps[1] = startedAtBoot(localApp)
	c.node("n1").boot()
	c.run(time.Minute)
	c.runsOn(t, "n1")
	n2.cut, n2.deaf = false, true
	c.wantAtMostOneCopyFor(10 * time.Second)
}
