package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

// bootWithoutARoute boots a new cluster in which only n3 hears n1, and n1 has not read the store yet.
func bootWithoutARoute(t *testing.T) *cluster {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1", "n2", "n3"))))
	c.conf = func(cfg *machine.Config) { cfg.Voters = cfg.FirstBoot }
	c.node("n2").deafTo = c.node("n1")
	c.node("n1").storeless = true
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(2 * time.Second)
	c.wantCopies(0)
	return c
}

func TestFirstStartWaitsForAnUnheardVoter(t *testing.T) {
	c := bootWithoutARoute(t)
	c.node("n2").deafTo, c.node("n1").storeless = nil, false
	c.node("n1").snapshot()
	c.run(time.Second)
	c.wantOn("n1")
	c.wantTracedTimes(0, "takeover")
}

func TestFirstStartWaitsOnlyOneLease(t *testing.T) {
	c := bootWithoutARoute(t)
	c.node("n1").kill()
	c.run(c.lease.TTL)
	c.wantOn("n2")
}
