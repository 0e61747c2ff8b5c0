package machinetest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestNothingPromisesAStandbyWhosePortIsTaken(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(10 * time.Second)
	c.node("n2").step(machine.Remarked{App: "myapp", Kind: trouble.PortTaken, Text: "another program has the port 80/tcp"})
	c.order("n2", takeMyapp, "80/tcp")
	c.run(time.Second)
	c.wantOn("n1")

	st := c.node("n1").m.Status()
	d := st.Document("c", status.Quorum{OK: true}, nil)
	for view, text := range map[string]string{
		"why":  explain.WhyOf(&d, &d.Apps[0]).Candidates[1].Text,
		"page": explain.Rows(&d, time.Time{})[0].Seats[1].Obstacle,
		"plan": explain.ForecastOf(&d, "n1@h")[0].Reason,
	} {
		if !strings.Contains(text, "another program") {
			t.Errorf("%s says %q", view, text)
		}
	}
	c.node("n2").step(machine.Remarked{App: "myapp", Kind: trouble.PortTaken})
	c.order("n2", takeMyapp, "ok")
}

func TestNoLackOfAStandbyHidesAnother(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.apps[0].HasData, c.apps[0].EligibleRetries = true, 3
	for _, n := range c.nodes {
		n.boot()
		n.findsData(appdata.Report{State: appdata.Fit})
		n.step(machine.EligibilityChecked{App: "myapp"})
	}
	c.run(10 * time.Second)
	lacks := []machine.Input{
		machine.ProgramsChecked{Broken: map[policy.App]string{"myapp": "a lack: the unit is masked"}},
		machine.EligibilityChecked{App: "myapp", Err: errors.New("a lack: the file is wrong")},
		machine.DataChecked{App: "myapp", Report: appdata.Report{State: appdata.Unfit, Problem: "a lack: the data is missing"}},
	}
	for i, lack := range lacks {
		c.node("n2").step(lack)
		c.run(time.Second)
		if text := c.node("n1").m.Status().Apps[0].Candidates[1].Error; strings.Count(text, "a lack") != i+1 {
			t.Errorf("%d lacks are told as %q", i+1, text)
		}
	}
}

func TestNoLackOfAMemberHidesThatOfAnother(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)), startedAtBoot(distributedApp(specOf("vip", "n1", "n2", "n3"))))
	inOneGroup(c)
	for i := range c.apps {
		c.apps[i].HasData, c.apps[i].EligibleRetries = true, 3
	}
	for _, n := range c.nodes {
		n.boot()
		for _, a := range c.apps {
			n.step(machine.DataChecked{App: a.App, Report: appdata.Report{State: appdata.Fit}})
			n.step(machine.EligibilityChecked{App: a.App})
		}
	}
	c.run(10 * time.Second)
	lacks := []machine.Input{
		machine.EligibilityChecked{App: "vip", Err: errors.New("a lack: the route is wrong")},
		machine.DataChecked{App: "vip", Report: appdata.Report{State: appdata.Unfit, Problem: "a lack: the keys are missing"}},
		machine.EligibilityChecked{App: "myapp", Err: errors.New("a lack: the file is wrong")},
		machine.DataChecked{App: "myapp", Report: appdata.Report{State: appdata.Unfit, Problem: "a lack: the data is missing"}},
	}
	for i, lack := range lacks {
		c.node("n2").step(lack)
		c.run(time.Second)
		if text := c.node("n1").m.Status().Apps[0].Candidates[1].Error; strings.Count(text, "a lack") != i+1 {
			t.Errorf("%d lacks are told as %q", i+1, text)
		}
	}
}
