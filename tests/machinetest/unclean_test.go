package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/scope"
)

func withBlock(a *machine.AppConfig) { a.CleanupBlocks = true }

// plannedStops are the commands that stop myapp on n1, and the nodes that get them.
var plannedStops = map[string]struct {
	at string
	machine.Command
}{
	"takeover":         {"n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}},
	"drain":            {"n3", machine.Command{Verb: machine.VerbDrain, Node: "n1@h"}},
	"stop":             {"n3", machine.Command{Verb: machine.VerbStop, App: "myapp", Cluster: true}},
	"stop on one node": {"n1", machine.Command{Verb: machine.VerbStop, App: "myapp"}},
	"restart":          {"n1", machine.Command{Verb: machine.VerbRestart, App: "myapp"}},
	"permit":           {"n1", machine.Command{Verb: machine.VerbPermit, App: "myapp"}},
}

func (c *checked) cleanupFailsOnN1() {
	c.run(10 * time.Second)
	c.wantStarts("n1", "n1")
	c.node("n1").unclean = "myapp"
}

func TestCommandReportsAFailedCleanup(t *testing.T) {
	for name, stop := range plannedStops {
		t.Run(name, func(t *testing.T) {
			aloneAndInGroup(t, func(*machine.AppConfig) {}, func(c *checked) {
				c.cleanupFailsOnN1()
				c.wantReply(stop.at, stop.Command, "the cleanup failed on n1@h: busy")
				if stop.Verb != machine.VerbStop {
					c.wantStarts("n2", "n2")
					c.wantReply("n3", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "ok")
				}
			})
		})
	}
}

func TestStopOfALocalAppReportsAFailedCleanup(t *testing.T) {
	aloneAndInGroup(t, func(a *machine.AppConfig) { a.Spec = nil }, func(c *checked) {
		c.run(10 * time.Second)
		c.node("n1").unclean = "myapp"
		c.wantReply("n3", plannedStops["stop"].Command, "the cleanup failed on n1@h: busy")
	})
}

func TestFailedCleanupBlocksEveryMove(t *testing.T) {
	scope.Slow(t)
	causes := map[string]func(c *checked){
		"crash":    func(c *checked) { c.node("n1").crash("myapp", false) },
		"shutdown": func(c *checked) { c.node("n1").call(machine.Command{Verb: machine.VerbShutdown}) },
	}
	for name, stop := range plannedStops {
		causes[name] = func(c *checked) { c.wantReply(stop.at, stop.Command, "starts nowhere") }
	}
	reset := machine.Command{Verb: machine.VerbReset, App: "myapp"}
	for name, cause := range causes {
		t.Run(name, func(t *testing.T) {
			aloneAndInGroup(t, func(a *machine.AppConfig) { withBlock(a); a.Spec.Timeout = 5e9 }, func(c *checked) {
				c.cleanupFailsOnN1()
				cause(c)
				c.run(time.Minute)
				c.wantReply("n2", machine.Command{Verb: machine.VerbStart, App: "myapp", Cluster: true}, "starts nowhere")
				c.wantReply("n3", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "starts nowhere")
				c.wantWhy("n3", "the cleanup failed on n1@h: busy")
				if c.node("n1").m == nil {
					c.wantStarts("", "")
					c.wantReply("n3", reset, "ok")
					c.wantStarts("n2", "n2")
					return
				}
				c.wantReply("n3", reset, "ok")
				c.wantReply("n1", reset, "busy")
				c.wantStarts("", "")
				c.node("n1").unclean = ""
				c.wantReply("n1", reset, "ok")
				c.wantCopies(1)
			})
		})
	}
}

func TestBlockOutlivesItsNode(t *testing.T) {
	aloneAndInGroup(t, withBlock, func(c *checked) {
		c.cleanupFailsOnN1()
		c.wantReply("n2", plannedStops["takeover"].Command, "starts nowhere")
		c.powerOff()
		c.node("n2").boot()
		c.node("n3").boot()
		c.run(2 * time.Minute)
		c.wantStarts("", "")
		c.wantWhy("n2", "regent reset")
		for _, a := range c.node("n2").m.Status().Apps {
			if why := requests.WhyNotAccept(&a, "n2@h"); !strings.Contains(why, "failed cleanup") {
				c.t.Errorf("regent accept %s would lift the block: %q (%s)", a.Name, why, a.Cause)
			}
		}
	})
}

func TestFailedCleanupWithoutABlockAllowsAccept(t *testing.T) {
	aloneAndInGroup(t, func(*machine.AppConfig) {}, func(c *checked) {
		c.cleanupFailsOnN1()
		c.node("n2").kill()
		c.node("n3").kill()
		c.node("n1").crash("myapp", false)
		c.run(time.Minute)
		for _, a := range c.node("n1").m.Status().Apps {
			if why := requests.WhyNotAccept(&a, "n2@h"); why != "" || a.Cause != status.CauseCleanup {
				c.t.Errorf("%s has the cause %s, and regent accept says %q", a.Name, a.Cause, why)
			}
		}
	})
}

// A reboot ends a mount, so the node may come back clean. But with another data directory, it can't know of the failure.
func TestOnlyTheSameDataDirectoryLiftsABlockWithoutAReset(t *testing.T) {
	scope.Slow(t)
	for name, replaced := range map[string]int{"same": 0, "other": 1} {
		t.Run(name, func(t *testing.T) {
			aloneAndInGroup(t, withBlock, func(c *checked) {
				c.cleanupFailsOnN1()
				c.wantReply("n2", plannedStops["takeover"].Command, "starts nowhere")
				n1 := c.node("n1")
				n1.kill()
				n1.unclean, n1.disks = "", n1.disks+replaced
				n1.boot()
				if c.run(3 * time.Minute); replaced > 0 {
					c.wantStarts("", "")
					c.wantWhy("n1", "regent reset")
					c.wantReply("n1", machine.Command{Verb: machine.VerbReset, App: "myapp"}, "ok")
					c.run(time.Minute)
				}
				c.wantCopies(1)
			})
		})
	}
}
