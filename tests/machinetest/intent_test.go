package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// A node that is cut off gets a command. Its caller goes away, or waits for nothing. When the cut
// heals later, the command must have no effect.
func TestCommandsEndWithTheirCallers(t *testing.T) {
	for name, cmd := range map[string]machine.Command{
		"stop":     {Verb: machine.VerbStop, App: "myapp", All: true},
		"takeover": {Verb: machine.VerbTakeover, App: "myapp"},
		"config":   {Verb: machine.VerbConfig},
	} {
		for _, leaves := range []bool{true, false} {
			c := threeNodes(t, often)
			c.keeps = true
			for _, n := range c.nodes {
				n.kill()
				n.boot()
			}
			c.run(8 * time.Second)
			c.starts("n1", "n2", "n3")
			n3 := c.node("n3")
			n3.cut = true
			c.run(10 * time.Second)
			if cmd.Verb == machine.VerbConfig {
				cmd.Apply = c.applied([]policy.Spec{})
			}
			if cmd.Verb == machine.VerbConfig { // n3 must believe that the app is in use
				n3.call(machine.Command{Verb: machine.VerbStop, App: "myapp"})
			}
			n3.call(cmd)
			c.run(5 * time.Second)
			if leaves {
				n3.step(machine.Cancel{ID: machine.CallID(n3.calls)})
			}
			c.muted = true
			c.run(time.Minute)
			c.muted = false
			n3.cut = false
			n3.snapshot()
			c.run(time.Minute)
			if on := c.alive(); len(on) != 1 || on[0] != "n1" {
				t.Errorf("%s, its caller leaves %t: it runs on %v\n%s", name, leaves, on, c.trace.String()[max(0, c.trace.Len()-3000):])
			}
		}
	}
}
