package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// The stand-in of a Compose project restarts services by itself, and tells the machine only the results.
func TestTheServicesOfAProject(t *testing.T) {
	c := threeNodes(t, often, "n1", "n2", "n3")
	n := c.node("n1")
	id := n.runOf("myapp")
	down := policy.Condition{Services: "db: running; shop: restarting", Check: "down: the service shop has ended", Interrupted: true}
	n.step(machine.Checked{Run: id, Condition: down})
	c.wantShownEverywhere(status.AppRunning, down)
	c.wantInTrace("service_down")
	app := c.node("n2").m.Status().Apps[0]
	if lines := explain.WhyOf(new(status.Document), &app).Condition; !slices.Contains(lines, "service db: running") || !slices.Contains(lines, "service shop: restarting") {
		t.Errorf("regent why says %q", lines)
	}

	n.runs[id].gone = true
	n.step(machine.Exited{Run: id, Status: 251, Cause: status.ExitCause{Kind: status.ExitStatus, CrashLoop: true}})
	c.run(time.Second)
	c.runsOn(t, "n2") // without a restart on n1
}
