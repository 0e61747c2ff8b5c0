package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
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

// asVersion lets the others hear a node as if it ran an earlier release.
func (c *cluster) asVersion(name node.Name, version string, flags bool) {
	c.drops = func(from, to *testNode, message machine.Input) bool {
		heard, ok := message.(machine.Heard)
		if !ok || from.name != name || from == to || to.m == nil {
			return false
		}
		heard.Heartbeat.Capability = machine.Unnumbered
		heard.Heartbeat.Version = version
		heard.Heartbeat.JobsFollow = flags
		to.later(heard)
		return true
	}
}

func TestANodeBefore060IsRefused(t *testing.T) {
	for _, old := range []struct {
		version        string
		flags, refused bool
	}{
		{"0.5.0", true, true},
		{"v0.4.0", true, true},
		{"", false, true},
		{"0.6.0", true, false},
		{"", true, false},
	} {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.asVersion("n3@h", old.version, old.flags)
		c.bootAll()
		c.run(time.Minute)

		_, shown := c.node("n2").shows("myapp")
		standing := shown.Candidate("n3@h").Standing
		if standing.Unable() != old.refused || shown.State != status.AppRunning {
			t.Errorf("%+v: the app is %s, and the standby is %q", old, shown.State, standing)
		}
		troubles := explain.Troubles(c.node("n2").document()).At(trouble.Down, trouble.Degraded).Sentences()
		var want []string
		if old.refused {
			want = []string{"regent on n1@h, n2@h: a version before 0.6.0 runs on n3@h, and is refused as a standby. Upgrade regent there"}
		}
		if !slices.Equal(troubles, want) {
			t.Errorf("%+v: the troubles are %q", old, troubles)
		}

		c.drops = nil // the upgrade
		c.node("n3").kill()
		c.node("n3").boot()
		c.run(time.Minute)
		if left := explain.Troubles(c.node("n2").document()); !left.AllWell() {
			t.Errorf("%+v: after the upgrade, the troubles are %q", old, left.Sentences())
		}
	}
}
