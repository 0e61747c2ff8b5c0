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
