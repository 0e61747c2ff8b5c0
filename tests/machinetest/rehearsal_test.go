package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

// The return would undo such a takeover, also if it comes while the old owner still stops the app.
func TestTakeoverToTheStandbyOfARehearsalIsRefused(t *testing.T) {
	c := running(t, nil)
	takeover := machine.Command{Verb: machine.VerbTakeover, App: "myapp"}
	c.node("n1").slowStop = 5 * time.Second
	c.node("n1").step(machine.Lent{App: "myapp", To: "n2@h"})
	c.run(time.Second)
	c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp", Trial: true})
	c.run(time.Second)
	c.order("n2", takeover, "only for a rehearsal")
	c.run(10 * time.Second)
	c.wantOn("n2")
	c.order("n2", takeover, "only for a rehearsal")

	c.node("n2").crash("myapp", true) // on trial, that does not stop the app
	c.run(10 * time.Second)
	c.wantOn("n1")
}

// The old owner withdraws its request while the group stops, so the standby releases it before a last copy.
func TestAStandbyWaitsForTheLastCopyOfItsLender(t *testing.T) {
	for name, c := range map[string]struct {
		copies transfer
		on     string
	}{"it comes": {slowCopy, "n1"}, "it fails": {failingCopy, "n2"}} {
		t.Run(name, func(t *testing.T) {
			k := keptOnN1(t, afterVip)
			n1, n2 := k.node("n1"), k.node("n2")
			n1.step(machine.Lent{App: "vip", To: "n2@h"})
			k.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "vip", Trial: true}, "ok")
			k.run(time.Second)
			n2.slowStop = 2 * time.Second
			n1.call(machine.Command{Verb: machine.VerbTakeover, App: "vip", Returns: true})
			k.run(time.Second)
			k.copiesGo(c.copies, c.copies)
			n1.call(machine.Command{Verb: machine.VerbPermit, App: "vip"})
			k.run(500 * time.Millisecond)
			n1.call(machine.Command{Verb: machine.VerbPermit, App: "vip", Permitted: true})
			k.run(time.Minute)
			k.want(c.on, 2, 0)
		})
	}
}
