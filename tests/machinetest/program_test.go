package machinetest

// The rules for the peers of a Go program.

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// lonePeer runs "myapp" on n1, which is the only voter and lists no other peer. The other nodes are down.
func lonePeer(t *testing.T, list ...string) (*cluster, *testNode) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", list...))))
	c.voters = 1
	c.conf = func(cfg *machine.Config) {
		cfg.OnlyPeer = cfg.Self == "n1@h"
		cfg.FirstBoot = cfg.Voters
	}
	n1 := c.node("n1")
	n1.boot()
	c.run(10 * time.Second)
	c.wantCopies(1)
	return c, n1
}

// outlivesPause reports whether the node has no kill timer, and keeps its instance when it has stood still.
func (n *testNode) outlivesPause() bool {
	run, hasTimer := n.runOf("myapp"), n.m.KillDeadline() != 0
	n.frozen = true
	n.c.stalled = true // the store is inside the node
	n.c.run(5 * time.Minute)
	n.frozen = false
	n.c.stalled = false
	n.slept += time.Hour
	n.step(machine.Tick{})
	n.c.run(10 * time.Second)
	return !hasTimer && len(n.runIDs()) == 1 && n.runIDs()[0] == run
}

func TestALonePeerKeepsItsLease(t *testing.T) {
	c, n1 := lonePeer(t, "n1")
	if !n1.outlivesPause() {
		c.failWithTrace("the pause has ended the instance")
	}
}

func TestAPeerIsAloneOnlyWhileNobodyCouldTakeOver(t *testing.T) {
	for name, arrange := range map[string]func(t *testing.T) (*cluster, *testNode){
		"the list has another node": func(t *testing.T) (*cluster, *testNode) { return lonePeer(t, "n1", "n2") },
		"another peer has joined": func(t *testing.T) (*cluster, *testNode) {
			c, n1 := lonePeer(t, "n1")
			c.node("n2").boot()
			c.run(time.Second)
			return c, n1
		},
		"the voters have changed": func(t *testing.T) (*cluster, *testNode) {
			c, n1 := lonePeer(t, "n1")
			n1.step(machine.VotersChanged{Voters: groupsOf([]string{"n2"})[0]})
			return c, n1
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, n1 := arrange(t)
			if n1.m.IsAlone() || n1.m.KillDeadline() == 0 {
				c.failWithTrace("nothing would end the node")
			}
		})
	}
}

func TestALonePeerBeginsAgainAfterALossOfTheStore(t *testing.T) {
	c, n1 := lonePeer(t, "n1")
	c.loseTheBucket()
	c.run(2 * time.Minute)
	if rec := c.records[policy.AppKey("myapp")].App; rec == nil || rec.Owner.Node != n1.name {
		c.failWithTrace("the new store does not know the owner")
	}
}

func TestOnlyTheSameLockProvesTheEndOfAFormerLife(t *testing.T) {
	for name, locks := range map[string][2]policy.Lock{"same": {"a", "a"}, "a copy": {"a", "b"}, "none": {"", ""}} {
		t.Run(name, func(t *testing.T) {
			c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1", "n2", "n3"))))
			c.lease = policy.NewLease(20*time.Second, time.Second)
			lock := locks[0]
			c.conf = func(cfg *machine.Config) {
				cfg.Host = policy.Host{} // no process can see another one
				cfg.Lock = lock          // as if the directory of one node was given to the next
			}
			c.bootAll()
			c.run(time.Minute)
			c.node("n1").kill()
			c.run(2 * time.Second)
			c.wantCopies(0)
			lock = locks[1]
			c.node("n1").boot()
			c.run(2 * time.Second)
			if runs := len(c.hosts("myapp")) == 1; runs != (name == "same") {
				c.failWithTrace("the wrong lock has decided")
			}
		})
	}
}
