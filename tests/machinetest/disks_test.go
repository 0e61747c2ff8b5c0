package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/scope"
)

func mounted(text string) machine.Remarked {
	return machine.Remarked{App: "myapp", Kind: trouble.ForeignMount, Text: text}
}

// endsOfAMount are the ways in which a foreign mount on n3 can end.
var endsOfAMount = []func(*cluster){func(c *cluster) { c.node("n3").step(mounted("")) }, func(c *cluster) { c.node("n3").kill() }}

func restarting(a *machine.AppConfig) { a.Restart = policy.Restart{Max: 3, Within: time.Minute} }

func TestForeignMountDelaysARestart(t *testing.T) {
	scope.Slow(t)
	for _, end := range endsOfAMount {
		aloneAndInGroup(t, restarting, func(c *checked) {
			c.run(10 * time.Second)
			c.node("n3").step(mounted("it is mounted"))
			c.run(time.Minute)
			c.wantStarts("n1", "n1")
			c.node("n1").crash("myapp", false)
			c.run(10 * time.Minute)
			c.wantStarts("", "")
			c.wantWhy("n2", "myapp on n3@")
			end(c.cluster)
			c.run(time.Minute)
			c.wantStarts("n1", "n1")
		})
	}
}

func TestForeignMountOfAnotherMemberDelaysNoRestart(t *testing.T) {
	g := bootGroup(t, func(_ *cluster, follower *machine.AppConfig) { restarting(follower) })
	g.wantSteps(groupOnN1)
	g.node("n3").step(machine.Remarked{App: "vip", Kind: trouble.ForeignMount, Text: "it is mounted"})
	g.wantSteps("")
	g.node("n1").crash("myapp", false)
	g.wantSteps("-myapp@n1 +myapp@n1")
}

func TestForeignMountBarsTheRunsOfAJob(t *testing.T) {
	for _, end := range endsOfAMount {
		g, _, r := bootJob(t)
		g.run(time.Minute)
		g.node("n3").step(mounted("it is mounted"))
		if g.run(time.Second); !strings.HasPrefix(r.steered.Bar, "on n3@") || !strings.HasSuffix(r.steered.Bar, "it is mounted") {
			t.Errorf("during the mount, the bar is %q", r.steered.Bar)
		}
		end(g.cluster)
		if g.wantSteps(""); r.steered.Bar != "" {
			t.Errorf("after the mount, the bar is %q", r.steered.Bar)
		}
	}
}

func TestNoAppIsStoppedForAnotherFileSystemButAFreeOneMayTryIt(t *testing.T) {
	scope.Slow(t)
	aloneAndInGroup(t, restarting, func(c *checked) {
		reads := func(uuids ...string) {
			for i, n := range c.nodes {
				n.step(machine.FileSystemsRead{{App: "myapp", Path: "/srv", UUID: uuids[i]}, {App: "myapp", Path: "/only/" + n.name.Base(), UUID: n.name.Base()}})
			}
			c.run(10 * time.Second)
		}
		wantVerdict := func(level explain.Level, words ...string) {
			t.Helper()
			for _, n := range c.nodes {
				verdict := explain.Check(n.document())
				for _, w := range append(words, "") {
					if verdict.Level != level || !strings.Contains(strings.Join(explain.Troubles(n.document()).Sentences(), "\n"), w) {
						t.Errorf("%s says %+v, want %q", n.name, verdict, w)
					}
				}
			}
		}
		reads("old", "old", "old")
		wantVerdict(explain.AllWell)
		reads("old", "new", "old")
		wantVerdict(explain.Degraded, "myapp on n2@", "not that of n1@", "the UUID new, not old")
		c.wantWhy("n3", "the UUID new, not old")
		c.wantReply("n2", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "is not that of n1@")
		reads("old", "new", "newer")
		c.wantReply("n1", machine.Command{Verb: machine.VerbDrain, Node: c.node("n1").name}, "no other node can run")
		if f := explain.ForecastOf(c.node("n3").document(), c.node("n1").name); f[0].Fate != explain.FateHomeless {
			t.Errorf("the forecast is %+v", f)
		}
		c.wantStarts("n1", "n1")
		c.node("n1").kill() // the stamp decides now, and an operator may have accepted the disk
		c.run(time.Minute)
		c.wantStarts("n2", "n2")
		c.node("n1").boot()
		reads("old", "new", "new")
		c.run(time.Minute)
		c.wantStarts("", "n2")
		wantVerdict(explain.Degraded, "myapp on n1@", "not that of n2@")
		reads("new", "new", "new")
		wantVerdict(explain.AllWell)
	})
}

func TestFailedUnmountIsNotCalledACleanup(t *testing.T) {
	aloneAndInGroup(t, func(a *machine.AppConfig) { a.CleanupBlocks = true }, func(c *checked) {
		c.run(10 * time.Second)
		n := c.node("n1")
		n.step(machine.CleanupFailed{Run: n.runOf("myapp"), Error: "can't unmount /srv: it is busy"})
		n.crash("myapp", false)
		c.run(time.Minute)
		d := c.node("n2").document()
		why := explain.WhyOf(d, d.FindApp("myapp"))
		text := why.Text()
		if !strings.Contains(text, "the unmount failed") || strings.Contains(text, "cleanup") || strings.Contains(text, "on_failure") {
			t.Error(text)
		}
	})
}

// twoDisks runs myapp on n1, and the app "other" on the first of its nodes. uuids has what each node reads for the two.
func twoDisks(t *testing.T, otherOn []string, uuids ...[2]string) *checked {
	other := specOf("other")
	other.Groups = nil
	for _, n := range otherOn {
		other.Groups = append(other.Groups, []node.Name{node.Name(n + "@h")})
	}
	c := &checked{cluster: clusterWith(t, startedAtBoot(distributedApp(myappSpec)), startedAtBoot(distributedApp(other)))}
	restarting(&c.apps[0])
	c.see = func(s Seen) {
		if s.What == SeenStarted && s.App == "myapp" {
			c.starts = append(c.starts, s.Node.Base())
		}
	}
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(10 * time.Second)
	for i, n := range c.nodes {
		n.step(machine.FileSystemsRead{{App: "myapp", Path: "/a", UUID: uuids[i][0]}, {App: "other", Path: "/b", UUID: uuids[i][1]}})
	}
	c.run(10 * time.Second)
	c.wantStarts("n1", "n1")
	return c
}

func TestNoNodeMountsTheDiskOfAnotherApp(t *testing.T) {
	scope.Slow(t)
	for _, otherOn := range [][]string{{"n3"}, {"n1", "n3"}} { // the other app stays, or fails over at the same time
		c := twoDisks(t, otherOn, [2]string{"1", "2"}, [2]string{"2", "1"}, [2]string{"2", "2"})
		c.node("n1").kill()
		c.run(10 * time.Minute)
		c.wantStarts("", "")
		c.wantWhy("n3", "the UUID of a disk of other")
		if c.node("n2").document().FindApp("other").Node.Base() != "n3" {
			c.failWithTrace("the other app does not run on n3")
		}
		c.node("n2").step(machine.FileSystemsRead{{App: "myapp", Path: "/a", UUID: "a new disk"}})
		c.run(time.Minute)
		c.wantStarts("n2", "n2")
	}
}

func TestClonesOfOneImageFailOver(t *testing.T) {
	same := [2]string{"1", "1"}
	c := twoDisks(t, []string{"n3"}, same, same, same)
	c.node("n1").kill()
	c.run(time.Minute)
	c.wantStarts("n2", "n2")
}

func TestForeignMountOfAnotherFileSystemDelaysNoRestart(t *testing.T) {
	for uuid, want := range map[string]string{"1": "", "backup": "n1"} {
		c := twoDisks(t, []string{"n2"}, [2]string{"1", "2"}, [2]string{"1", "2"}, [2]string{uuid, "2"})
		c.node("n3").step(mounted("it is mounted"))
		c.run(time.Second)
		c.node("n1").crash("myapp", false)
		c.run(time.Minute)
		c.wantStarts(want, want)
	}
}
