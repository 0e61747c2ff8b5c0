package machinetest

import (
	"fmt"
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

// A new cluster has no quorum yet, and an operator tries a start.
func TestGivenUpStartKeepsTheBootStart(t *testing.T) {
	for _, manual := range []bool{false, true} {
		t.Run(fmt.Sprint(manual), func(t *testing.T) {
			c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
			c.lost = true
			c.bootAll()
			for _, n := range c.nodes {
				n.step(machine.Viewed{View: policy.View{Lost: "no majority"}})
			}
			if manual {
				c.starts("n1", "n2", "n3")
			}
			c.run(time.Minute)
			c.lost = false
			for _, n := range c.nodes {
				n.snapshot()
			}
			c.run(10 * time.Minute)
			c.starts("n1")
			c.wantCopies(1)
		})
	}
}

// An operator repeats a stop while there is no quorum.
func TestStopsThatAreGivenUpChangeNothing(t *testing.T) {
	for _, stops := range []int{1, 2} {
		t.Run(fmt.Sprint(stops), func(t *testing.T) {
			c := threeNodes(t, often, "n1", "n2", "n3")
			c.lost = true
			c.run(10 * time.Second)
			for range stops {
				c.stopAll()
			}
			c.run(time.Minute)
			c.lost = false
			c.run(10 * time.Minute)
			c.wantCopies(1)
		})
	}
}
