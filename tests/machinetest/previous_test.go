package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

// Without these flags, a node of 0.6.0 refuses the drain with which an upgrade begins.
func TestHeartbeatsHaveTheFlagsThat060Reads(t *testing.T) {
	c, seen := clusterWith(t, startedAtBoot(distributedApp(myappSpec))), 0
	c.drops = func(_, _ *testNode, message machine.Input) bool {
		heard, _ := message.(machine.Heard)
		if b := heard.Heartbeat; b.Full || b.Changes {
			seen++
			if !b.Together || !b.Jobs || !b.JobsFollow || !b.Orders {
				t.Errorf("a flag is missing: %+v", b)
			}
		}
		return false
	}
	c.bootAll()
	if seen == 0 {
		t.Error("no heartbeat had details")
	}
}

func TestAStandbyOf060WithOtherSettingsStaysAble(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.drops = func(from, to *testNode, message machine.Input) bool {
		heard, ok := message.(machine.Heard)
		if !ok || from.name != "n2@h" || from == to || to.m == nil {
			return false
		}
		heard.Heartbeat.Apps = slices.Clone(heard.Heartbeat.Apps)
		for i := range heard.Heartbeat.Apps {
			heard.Heartbeat.Apps[i].Unable = "other_settings"
		}
		to.later(heard)
		return true
	}
	c.bootAll()
	c.run(time.Second)
	_, shown := c.node("n1").shows("myapp")
	if standing := shown.Candidate("n2@h").Standing; standing == "" || standing == "other_settings" {
		t.Errorf("n1 sees n2 as %q", standing)
	}
}
