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

func (c *cluster) setDiffers(differs bool, nodes ...string) {
	for _, n := range nodes {
		c.node(n).step(machine.SettingsCompared{App: "myapp", Differs: differs})
	}
	c.run(time.Second)
}

// wantForecast checks what the node says about the loss of n1, and about a planned move.
func (c *cluster) wantForecast(at, afterLoss, afterMove string) {
	c.t.Helper()
	d := c.node(at).document()
	a := d.FindApp("myapp")
	got := []string{explain.ForecastOf(d, "n1@h")[0].Then.Base(), explain.Successor(d, a).Base(), explain.Successors(d, "n1@h")["myapp"].Base()}
	if want := []string{afterLoss, afterMove, afterMove}; !slices.Equal(got, want) {
		c.t.Errorf("the forecasts are %v, want %v", got, want)
	}
}

func (c *cluster) wantInWhy(at, words string) {
	c.t.Helper()
	d := c.node(at).document()
	if why := explain.WhyOf(d, &d.Apps[slices.IndexFunc(d.Apps, func(a status.App) bool { return a.Name == "myapp" })]); !strings.Contains(why.Text(), words) {
		c.t.Errorf("want %q in:\n%s", words, why.Text())
	}
}

var waysToLeaveN1 = map[string]func(*cluster){
	"a failover":   func(c *cluster) { c.node("n1").kill() },
	"a drain":      func(c *cluster) { c.node("n2").call(drain("n1")) },
	"a shutdown":   func(c *cluster) { c.node("n1").call(machine.Command{Verb: machine.VerbShutdown}) },
	"a crash loop": func(c *cluster) { c.node("n1").crash("myapp", false) },
}

func TestAStandbyWithOtherSettingsComesLast(t *testing.T) {
	for way, leave := range waysToLeaveN1 {
		for differing, want := range map[string]string{"n2": "n3", "n3": "n2", "n2 n3": "n2"} {
			t.Run(way+" with "+differing, func(t *testing.T) {
				aloneAndInGroup(t, func(*machine.AppConfig) {}, func(c *checked) {
					c.run(10 * time.Second)
					c.wantStarts("n1", "n1")
					c.setDiffers(true, strings.Fields(differing)...)
					c.wantForecast("n3", want, want)
					c.wantInWhy("n1", "its settings differ from the owner's")
					leave(c.cluster)
					c.run(4500 * time.Millisecond)
					c.wantStarts(want, want)
				})
			})
		}
	}
}

func TestOtherSettingsAreBetterThanAFailedStart(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.setDiffers(true, "n2")
	c.node("n3").failing = []policy.App{"myapp"}
	c.node("n1").kill()
	c.run(5 * time.Second)
	c.wantOn("n2")
}

func TestNoFailbackLeadsToOtherSettings(t *testing.T) {
	aloneAndInGroup(t, func(*machine.AppConfig) {}, func(c *checked) {
		c.run(10 * time.Second)
		c.node("n2").kill()
		c.node("n1").kill()
		c.run(10 * time.Second)
		c.wantStarts("n1 n3", "n3")
		c.node("n1").boot()
		c.setDiffers(true, "n1")
		c.run(time.Minute)
		c.wantStarts("", "n3")
		if len(c.apps) == 1 {
			c.wantInWhy("n3", "stays on n3@h, because a better node has other settings")
		}
		c.node("n2").boot()
		c.run(10 * time.Second)
		c.wantStarts("n2", "n2")
		c.setDiffers(false, "n1")
		c.wantStarts("n1", "n1")
	})
}

func TestATakeoverCommandIgnoresOtherSettings(t *testing.T) {
	k := keptOnN1(t)
	k.setDiffers(true, "n2")
	k.order("n2", takeMyapp, "ok")
	k.run(time.Minute)
	k.want("n2", 1, 0)
}

func TestADifferenceEndsAFailbackThatStillCopies(t *testing.T) {
	k := keptOnN1(t)
	k.order("n2", drain("n1"), "ok")
	k.copiesGo(slowCopy, quickCopy)
	k.node("n2").call(undrain("n1"))
	k.run(4 * time.Second)
	k.setDiffers(true, "n1")
	k.run(time.Minute)
	k.want("n2", 1, 0)
}

func TestAMoveWaitsForTheCopyOfTheStandbyWithTheSameSettings(t *testing.T) {
	for way, leave := range waysToLeaveN1 {
		if way != "a failover" {
			t.Run(way, func(t *testing.T) {
				k := keptOnN1(t)
				k.setDiffers(true, "n2")
				k.on("n3").early, k.on("n3").last = slowCopy, slowCopy
				leave(k.cluster)
				k.run(20 * time.Second)
				k.want("n3", 1, 0)
			})
		}
	}
}

func TestOtherSettingsAreBetterThanACopyThatHangs(t *testing.T) {
	k := keptOnN1(t)
	k.setDiffers(true, "n2")
	k.on("n3").early, k.on("n3").last = hangingCopy, hangingCopy
	k.node("n2").call(drain("n1"))
	k.run(115 * time.Second)
	k.want("n1", 0, 0)
	k.run(25 * time.Second)
	k.want("n2", 1, 0)
}

func TestOnlyAMuchNewerCopyOutranksTheSameSettings(t *testing.T) {
	for behind, want := range map[time.Duration]string{0: "n3", 30 * time.Second: "n3", 90 * time.Second: "n2"} {
		t.Run(behind.String(), func(t *testing.T) {
			k := keptOnN1(t)
			k.setDiffers(true, "n2")
			k.run(3 * time.Minute)
			older := &k.on("n3").stamp
			older.Age, older.Time = k.on("n2").stamp.Age-policy.Duration(behind), k.on("n2").stamp.Time.Add(-behind)
			k.copiesGo(hangingCopy, hangingCopy)
			k.run(time.Second)
			k.wantForecast("n2", want, "n3")
			k.node("n1").kill()
			k.run(10 * time.Second)
			k.want(want, 1, 1)
		})
	}
}

func TestACompleteCopyOutranksTheSameSettings(t *testing.T) {
	k := keptOnN1(t)
	k.setDiffers(true, "n2")
	k.on("n3").last = failingCopy
	k.order("n2", drain("n1"), "ok")
	k.want("n2", 1, 0)
}
