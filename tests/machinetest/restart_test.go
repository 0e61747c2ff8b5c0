package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

var restartMyapp = machine.Command{Verb: machine.VerbRestart, App: "myapp"}

func TestRestartKeepsNodeAndEpoch(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.node("n3").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(time.Second)
	c.trace.Reset()
	c.node("n3").slowStop = 5 * time.Second
	c.node("n3").call(restartMyapp)
	c.node("n1").call(restartMyapp)
	c.run(10 * time.Second)
	c.wantTraced("n3 START myapp takeover from=n1 epoch=2")
	c.wantTraced("n3 reply 2: ok")
	c.wantTraced("myapp does not run on n1@h")
}

func TestRestartOfALocalApp(t *testing.T) {
	c := clusterWith(t, startedAtBoot(localApp))
	c.bootAll()
	c.trace.Reset()
	c.node("n2").call(restartMyapp)
	c.run(time.Second)
	c.wantTraced("n2 START myapp")
	c.wantTraced("n2 reply 1: ok")
	c.wantCopies(3)
}

func TestRestartReportsAFailedStart(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.node("n1").failStart = 1
	c.node("n1").call(restartMyapp)
	c.run(time.Minute)
	c.wantTraced("n1 reply 1: start failed: myapp: boom")
	c.wantCopies(1)
}

func TestGroupRestartsInOrder(t *testing.T) {
	g := bootGroup(t, nil)
	g.wantSteps(groupOnN1)
	g.node("n1").call(restartMyapp)
	g.wantSteps("-myapp@n1 -vip@n1 " + groupOnN1)
	g.wantTraced("n1 reply 1: ok")
}

// Otherwise "regent restart" would go on to the next copy of a local app, and end that one too.
func TestRestartReportsAnAppThatEndsAtOnce(t *testing.T) {
	c := clusterWith(t, startedAtBoot(localApp))
	c.bootAll()
	c.node("n2").call(restartMyapp)
	c.run(500 * time.Millisecond)
	c.node("n2").crash("myapp", false)
	c.run(time.Second)
	c.wantTraced("n2 reply 1: start failed")
}
