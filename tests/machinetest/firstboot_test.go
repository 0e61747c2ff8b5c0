package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

// bootWithoutARoute boots a new cluster in which n1 and n2 hear only n3, and n1 has not started the app yet.
func bootWithoutARoute(t *testing.T) *cluster {
	c := clusterWith(t, distributedApp(specOf("myapp", "n1", "n2", "n3")))
	c.conf = func(cfg *machine.Config) {
		cfg.Voters, cfg.Apps = cfg.FirstBoot, []machine.AppConfig{cfg.Apps[0]}
		cfg.Apps[0].Start = cfg.Self != c.node("n1").name
	}
	c.node("n2").deafTo = c.node("n1")
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(2 * time.Second)
	c.wantCopies(0)
	return c
}

func TestFirstStartWaitsForAnUnheardVoter(t *testing.T) {
	c := bootWithoutARoute(t)
	c.node("n2").deafTo = nil
	c.order("n1", machine.Command{Verb: machine.VerbStart, App: "myapp"}, "")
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
