package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

func (n *testNode) findsEscape(program string) {
	n.step(machine.EscapeFound{App: "myapp", Work: policy.Escaped{Program: program}})
	n.c.run(time.Second)
}

// escapedOnN1 runs myapp on the first of three voters, where it has started a container.
func escapedOnN1(t *testing.T) *cluster {
	c := strandedOnN1(t)
	c.node("n1").findsState()
	c.node("n1").findsEscape("docker")
	return c
}

const runsTwice = "regent can't stop the work that docker has started from n1@h"

func TestAnAppStaysWithEscapedWorkUntilThatHasEnded(t *testing.T) {
	c := escapedOnN1(t)
	c.node("n1").findsState() // the other look lifts nothing
	c.order("n2", takeOver, runsTwice)
	c.order("n2", drain("n1"), runsTwice)
	c.run(time.Minute)
	c.wantOn("n1")
	c.node("n1").findsEscape("")
	c.run(10 * time.Second)
	c.wantOn("n2")
}

func TestTheEndOfEscapedWorkLeavesStrandedStateItsHold(t *testing.T) {
	c := escapedOnN1(t)
	c.node("n1").findsState("/srv/shop")
	c.node("n1").findsEscape("")
	c.order("n2", takeOver, "without the state that n1@h has in /srv/shop")
}

func TestEscapedWorkOutlastsItsNode(t *testing.T) {
	c := escapedOnN1(t)
	c.node("n1").kill()
	c.run(20 * time.Minute)
	c.wantOn("")
	c.order("n2", takeOver, "If you are sure that this work has ended, run: regent accept myapp")
	c.node("n1").boot()
	c.run(10 * time.Second)
	c.wantOn("n1")
	c.node("n1").findsState() // it reports before the look for clients
	c.order("n2", takeOver, runsTwice)
}

func TestAnOperatorMayOverruleEscapedWork(t *testing.T) {
	for name, overrule := range map[string]func(*cluster){
		"takeover": func(c *cluster) {
			losing := takeOver
			losing.LoseData = true
			c.order("n2", losing, "ok")
		},
		"accept": func(c *cluster) {
			c.node("n1").kill()
			c.run(time.Minute)
			c.order("n2", machine.Command{Verb: machine.VerbReset, App: "myapp", AcceptData: true}, "ok")
			c.run(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := escapedOnN1(t)
			overrule(c)
			c.wantOn("n2")
			c.node("n2").findsState() // the hold does not come along
			c.order("n3", takeOver, "ok")
			c.wantOn("n3")
		})
	}
}
