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

// asVersion lets the others hear a node as if it ran an earlier release.
func (c *cluster) asVersion(name node.Name, version string, capability machine.Capability) {
	c.drops = func(from, to *testNode, message machine.Input) bool {
		heard, ok := message.(machine.Heard)
		if !ok || from.name != name || from == to || to.m == nil {
			return false
		}
		heard.Heartbeat.Capability = capability
		heard.Heartbeat.Version = version
		to.later(heard)
		return true
	}
}

func TestANodeBefore070IsRefused(t *testing.T) {
	for _, old := range []struct {
		version    string // most Go programs name none
		capability machine.Capability
		refused    bool
	}{
		{"0.6.0", machine.Unnumbered, true},
		{"", machine.Unnumbered, true},
		{"0.7.0", machine.Numbered, false},
		{"", machine.Numbered, false},
	} {
		c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
		c.asVersion("n3@h", old.version, old.capability)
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
			want = []string{"regent on n1@h, n2@h: a version before 0.7.0 runs on n3@h, and is refused as a standby. Upgrade regent there"}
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
