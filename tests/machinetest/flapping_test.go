package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
)

// flappingCluster runs "myapp" on n1, under regent's rules.
func flappingCluster(t *testing.T, change func(*policy.Spec)) (*cluster, *testNode) {
	spec := specOf("myapp", "n1", "n2", "n3")
	spec.Rules = policy.RegentRules
	change(&spec)
	c := clusterWith(t, startedAtBoot(distributedApp(spec)))
	c.muted = true
	c.bootAll()
	return c, c.node("n1")
}

func (n *testNode) isCutBriefly() {
	n.disconnect()
	n.reconnect()
}

func (n *testNode) isKilledBriefly() {
	n.kill()
	n.c.run(10 * time.Second)
	n.boot()
	n.c.run(20 * time.Second)
}

func (c *cluster) wantFlapping(host string, isTrouble bool) {
	c.t.Helper()
	if on := c.hosts("myapp"); len(on) != 1 || on[0] != host {
		c.t.Fatalf("myapp runs on %v, want %s", on, host)
	}
	for _, n := range c.nodes {
		if found := explain.Troubles(n.document()).Of(trouble.NodeFlaps); (len(found) == 1) != isTrouble {
			c.t.Fatalf("%s sees the troubles %v", n.name, found)
		}
	}
}

func TestAppsStayAwayFromANodeThatKeepsFailing(t *testing.T) {
	for name, fail := range map[string]func(*testNode){"cut": (*testNode).isCutBriefly, "killed": (*testNode).isKilledBriefly} {
		t.Run(name, func(t *testing.T) {
			c, n1 := flappingCluster(t, func(*policy.Spec) {})
			fail(n1)
			c.wantFlapping("n1", false)
			fail(n1)
			c.wantFlapping("n2", true)
			c.run(policy.Calm / 2)
			fail(n1) // it has no app now, and the wait begins again
			c.run(policy.Calm * 3 / 4)
			c.wantFlapping("n2", true)
			c.run(policy.Calm / 4)
			c.wantFlapping("n1", false)
			fail(n1)
			c.wantFlapping("n1", false)
		})
	}
}

func TestAFailureCountsEvenIfTheNodeReturnsLate(t *testing.T) {
	c, n1 := flappingCluster(t, func(*policy.Spec) {})
	n1.isKilledBriefly()
	n1.kill()
	c.run(policy.Calm)
	n1.boot()
	c.run(20 * time.Second)
	c.wantFlapping("n2", true)
}

func TestOwnRulesDecideTheReturnToANodeThatKeepsFailing(t *testing.T) {
	for name, change := range map[string]func(*policy.Spec){
		"erlang":   func(s *policy.Spec) { s.Rules = policy.ErlangRules },
		"failback": func(s *policy.Spec) { s.Failback.Delay = policy.Duration(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			c, n1 := flappingCluster(t, change)
			n1.isKilledBriefly()
			n1.isKilledBriefly()
			c.wantFlapping("n1", true)
		})
	}
}

func TestANodeThatKeepsFailingStillTakesAFailover(t *testing.T) {
	c, n1 := flappingCluster(t, func(*policy.Spec) {})
	n1.isKilledBriefly()
	n1.isKilledBriefly()
	c.node("n2").isKilledBriefly()
	c.wantFlapping("n1", true)
}

func TestAnOrderlyRestartIsNoFailure(t *testing.T) {
	c, n1 := flappingCluster(t, func(*policy.Spec) {})
	n1.isKilledBriefly()
	n1.isKilledBriefly()
	n1.reboot()
	c.wantFlapping("n1", false)

	c.conf = func(cfg *machine.Config) { cfg.WasStopped = true } // but it could not close its session
	n1.isKilledBriefly()
	n1.isKilledBriefly()
	c.wantFlapping("n1", false)
}
