package machinetest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

const dockerStarts = "systemd is still starting docker.service"

// bootSlowly boots a node whose first look at the last app waits.
func (c *cluster) bootSlowly(name string) *testNode {
	n, last := c.node(name), &c.apps[len(c.apps)-1]
	last.Awaited = dockerStarts
	n.boot()
	last.Awaited = ""
	c.run(time.Minute)
	return n
}

// failedOver runs myapp on n2, because n1 is down.
func failedOver(t *testing.T) *cluster {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.runsOn(t, "n2")
	return c
}

func TestABootingMachineTakesTheAppBackOnlyWhenItCanRunIt(t *testing.T) {
	c := failedOver(t)
	n1 := c.bootSlowly("n1")
	n1.step(machine.ProgramsChecked{Broken: map[policy.App]string{"myapp": "Docker does not answer"}})
	c.run(time.Minute)
	c.runsOn(t, "n2")
	c.allSay(t, dockerStarts, func(a status.App) bool {
		return slices.ContainsFunc(a.Candidates, func(n status.Candidate) bool { return explain.CandidateSentence(n) == "n1@h: "+dockerStarts })
	})
	n1.step(machine.FirstLook{App: "myapp"})
	c.run(2 * time.Second)
	c.runsOn(t, "n1")
	if strings.Contains(c.trace.String(), "Docker does not answer") {
		c.failWithTrace("an ordinary boot has raised an alarm")
	}
}

func TestAFailoverSkipsAMachineThatStillBoots(t *testing.T) {
	c := failedOver(t)
	c.bootSlowly("n1")
	c.node("n2").kill()
	c.run(10 * time.Second)
	c.runsOn(t, "n3")
}

func TestTheLastOwnerDoesNotWaitForItsFirstLook(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(specOf("myapp", "n1"))))
	c.bootAll()
	c.node("n1").kill()
	c.run(10 * time.Second)
	c.bootSlowly("n1")
	c.runsOn(t, "n1")
}

func TestAGroupStaysIfTheFirstLookAtAMemberFindsAProblem(t *testing.T) {
	g := bootEstate(t)
	g.node("n1").kill()
	g.run(20 * time.Second)
	g.steps = nil
	n1 := g.bootSlowly("n1")
	n1.step(machine.FirstLook{App: "proxy", Broken: "the image is missing"})
	g.wantSteps("")
	g.wantTraced("the image is missing")
}
