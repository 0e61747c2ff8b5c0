package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// bootOnCopies starts nodes on new machines, with copies of their data directories.
func (c *cluster) bootOnCopies(names ...string) {
	before := c.conf
	for _, name := range names {
		n := c.node(name)
		original := policy.DiskID(fmt.Sprint("disk-", name, "-", n.disks))
		c.conf = func(cfg *machine.Config) { before(cfg); cfg.CopyOf = original }
		n.disks, n.host.MachineID = n.disks+1, "new-"+name
		n.boot()
	}
	c.conf = before
}

// wantLongWait checks that the app starts on this node at the time that its status names, over a minute from now.
func (c *cluster) wantLongWait(on string) {
	c.t.Helper()
	n := c.node(on)
	left := time.Duration(n.m.Status().Apps[0].WaitEnds)*time.Millisecond - time.Duration(c.now)
	if left < time.Minute {
		c.failWithTrace(fmt.Sprint("the status names a wait of ", left))
		return
	}
	c.run(left - time.Second)
	c.wantTracedTimes(0, "START")
	c.run(2 * time.Second)
	c.wantOn(on)
}

func TestCopiesOfMostVotersEndTheWait(t *testing.T) {
	for _, names := range [][]string{{"n1", "n2", "n3"}, {"n2", "n3"}} {
		c := runningOnN1(t, 3)
		c.powerOff()
		c.bootOnCopies(names...)
		c.run(c.lease.TTL - 100*time.Millisecond)
		c.wantCopies(0)
		c.run(2 * time.Second)
		c.wantOn(names[0])
	}
}

// On an external NATS, the originals could keep a lease alive without being a second cluster.
func TestCopiesEndNoWaitWithoutVoters(t *testing.T) {
	c := runningOnN1(t, 0)
	c.powerOff()
	c.bootOnCopies("n1", "n2", "n3")
	c.run(5 * time.Second)
	c.wantLongWait("n1")
}

// withoutWitnessN3 lets n1 run the app with only n2 as its other witness.
func withoutWitnessN3(t *testing.T) *cluster {
	c := runningOnN1(t, 3)
	c.node("n3").kill()
	c.run(10 * time.Second)
	return c
}

// n1 lives on the answers of n2. A second n2 runs on a copy, and so does n3, which is no witness.
func TestCopyOfOneWitnessEndsNoWait(t *testing.T) {
	c := withoutWitnessN3(t)
	n1, n2 := c.node("n1"), c.node("n2")
	twin := &testNode{c: c, name: n2.name, memory: n2.memory, host: policy.Host{MachineID: "twin", BootID: "b"}}
	c.nodes = append([]*testNode{twin}, c.nodes...)
	n1.storeless, n2.storeless = true, true
	c.drops = func(from, to *testNode, _ machine.Input) bool { return from.storeless != to.storeless }
	c.conf = func(cfg *machine.Config) { cfg.Voters = []node.Name{"n1@h", "n2@h", "n3@h"} }
	c.bootOnCopies("n2", "n3")
	c.run(time.Minute)
	if len(n1.runIDs()) != 1 {
		c.failWithTrace("n1 has lost its lease")
	}
	c.wantTracedTimes(0, "START")
}

// recoverAlone makes n3 the only voter, as "regent recover" does.
func (c *cluster) recoverAlone(r voters.Roster) {
	var sessions []policy.SessionRecord
	for _, n := range c.nodes {
		sessions = append(sessions, *c.records[policy.NodeKey(n.name)].Node)
	}
	for _, rec := range r.ShortenLeases(sessions) {
		c.rev++
		c.put(policy.Record{Key: policy.NodeKey(rec.Node), Node: &rec})
	}
	c.identity = "recovered"
	c.conf = func(cfg *machine.Config) { cfg.Voters = []node.Name{"n3@h"} }
	c.node("n3").boot()
}

func TestRecoveryEndsTheWaitForLostWitnesses(t *testing.T) {
	c, lost := withoutWitnessN3(t), []node.Name{"n1@h", "n2@h"}
	c.powerOff()
	c.recoverAlone(voters.Roster{Abandoned: lost, GivenUp: lost})
	c.run(10 * time.Second)
	c.wantOn("n3")
}

// Nobody has promised that n1 and n2 are off, and n1 lives on pulses.
func TestRecoveryKeepsTheWaitForOtherWitnesses(t *testing.T) {
	c := withoutWitnessN3(t)
	c.node("n1").storeless, c.node("n2").storeless = true, true
	c.drops = func(from, to *testNode, _ machine.Input) bool { return from.storeless != to.storeless }
	c.recoverAlone(voters.Roster{Abandoned: []node.Name{"n1@h", "n4@h"}, GivenUp: []node.Name{"n2@h", "n4@h"}})
	c.run(10 * time.Second)
	c.wantOn("n1")
	c.wantLongWait("n3")
}
