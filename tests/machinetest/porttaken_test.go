package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

func TestNothingPromisesAStandbyWhosePortIsTaken(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(10 * time.Second)
	c.node("n2").step(machine.Remarked{App: "myapp", Kind: status.RemarkPortTaken, Text: "another program has the port 80/tcp"})
	c.order("n2", takeMyapp, "80/tcp")
	c.run(time.Second)
	c.wantOn("n1")

	st := c.node("n1").m.Status()
	d := st.Document("c", status.Quorum{OK: true}, nil)
	for view, text := range map[string]string{
		"why":  d.Explain(&d.Apps[0]).Candidates[1].Text,
		"page": d.Rows(time.Time{})[0].Seats[1].Obstacle,
		"plan": d.Forecast("n1@h")[0].Reason,
	} {
		if !strings.Contains(text, "another program") {
			t.Errorf("%s says %q", view, text)
		}
	}
	c.node("n2").step(machine.Remarked{App: "myapp", Kind: status.RemarkPortTaken})
	c.order("n2", takeMyapp, "ok")
}
