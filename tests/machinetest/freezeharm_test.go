package machinetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

func explicitFreeze(c *cluster) { c.apps[0].Freeze = policy.Freeze{Limit: time.Minute, Explicit: true} }

func frozenGroup(c *cluster) {
	freezable(c)
	withApp("other", policy.Freeze{Limit: time.Minute})(c)
	inOneGroup(c)
}

// reportCut answers the first WatchFrozen of n1, if there was one.
func (c *cluster) reportCut() {
	if n1 := c.node("n1"); len(n1.watched) > 0 {
		n1.step(machine.CutOff{Run: n1.watched[0]})
	}
	c.run(100 * time.Millisecond)
}

func wantSurvival(t *testing.T, c *cluster, want string) {
	t.Helper()
	doc, a := c.node("n2").shows("myapp")
	if got := explain.WhyOf(&doc, a).Survives; !strings.Contains(got, want) {
		t.Errorf("%q lacks %q", got, want)
	}
}

func TestNodeThatIsCutOffKillsItsFrozenGroup(t *testing.T) {
	for _, voters := range []int{0, 3} {
		c := runningOnN1(t, voters, frozenGroup)
		wantSurvival(t, c, "because its node freezes it. If other machines answer but most voters don't, the node kills")
		c.cutAll(5 * time.Second)
		c.reportCut()
		c.wantTracedTimes(2, "kill run: the node is cut off")
		c.bringBack(time.Minute, "n1", "n2", "n3")
		c.wantTracedTimes(0, "app_thawed")
		c.wantTracedTimes(2, "START")
	}
}

func TestExplicitFreezeOutlastsACut(t *testing.T) {
	c := runningOnN1(t, 3, explicitFreeze, func(c *cluster) { c.node("n1").ownAddress = true })
	wantSurvival(t, c, "even beside a successor")
	c.cutAll(5 * time.Second)
	c.reportCut()
	c.bringBack(time.Minute, "n1", "n2", "n3")
	c.wantTracedTimes(1, "app_thawed")
}

func TestReportOfACutSparesAnAppWithoutASuccessor(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	c.cutAll(10 * time.Second)
	c.stalled = true
	c.bringBack(2*time.Second, "n1", "n2", "n3")
	c.wantTracedTimes(0, "app_thawed")
	c.reportCut()
	c.stalled = false
	c.run(10 * time.Second)
	c.reportCut() // a late one
	c.wantTracedTimes(1, "app_thawed")
	c.wantTracedTimes(0, "kill")
}

func TestContainerWithItsOwnAddressIsKilledAndSaysSo(t *testing.T) {
	c := runningOnN1(t, 3, freezable, func(c *cluster) { c.node("n1").ownAddress = true })
	wantSurvival(t, c, "because a container has its own address")
	c.cutAll(5 * time.Second)
	c.wantTracedTimes(0, "app_frozen")
	c.wantTracedTimes(1, "GONE myapp")
}

func TestAppThatEndsAfterAThawRunsAgain(t *testing.T) {
	scope.Slow(t)
	for _, app := range []policy.App{"myapp", "other"} {
		for _, normal := range []bool{true, false} {
			t.Run(fmt.Sprint(app, ", normal: ", normal), func(t *testing.T) {
				c := runningOnN1(t, 3, frozenGroup)
				c.cutAll(10 * time.Second)
				c.bringBack(2*time.Minute, "n1", "n2", "n3")
				c.node("n1").crash(app, normal)
				c.run(5 * time.Second)
				c.wantTracedTimes(1, "n1 START "+string(app))
				c.wantCopies(1)

				c.node("n1").crash(app, true) // this instance was never frozen
				c.run(time.Minute)
				c.wantCopies(0)
			})
		}
	}
}

func TestAppMayFinishLongAfterAThaw(t *testing.T) {
	c := runningOnN1(t, 3, freezable)
	c.cutAll(10 * time.Second)
	c.bringBack(3*time.Minute, "n1", "n2", "n3")
	c.node("n1").crash("myapp", true)
	c.run(time.Minute)
	c.wantCopies(0)
}

func TestAKilledAppIsNotShownAsStartingBesideAFrozenOne(t *testing.T) {
	c := runningOnN1(t, 3, func(c *cluster) {
		freezable(c)
		withApp("other", policy.Freeze{Limit: time.Minute, Explicit: true})(c)
	})
	c.cutAll(5 * time.Second)
	c.reportCut()
	if _, a := c.node("n1").shows("myapp"); a.Node != "" || !strings.Contains(a.Error, "has killed the app") {
		t.Errorf("myapp is %s on %q: %s", a.State, a.Node, a.Error)
	}
}
