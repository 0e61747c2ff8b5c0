package machinetest

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

// Does the cluster do what a dry run, a forecast or a check has said?

// crashedOnN1 makes a cluster whose app has left n1 in a crash loop, and has run well on n2 since.
func crashedOnN1(t *testing.T) *cluster {
	c := running(t, nil)
	c.node("n1").crash("myapp", false)
	c.run(5 * time.Minute)
	c.wantOn("n2")
	return c
}

func TestForecastCountsANodeThatMayTryAgain(t *testing.T) {
	scope.Slow(t)
	for _, at := range []string{"n1", "n3"} {
		c := crashedOnN1(t)
		f := explain.ForecastOf(c.node(at).document(), "n2@h")[0]
		c.node("n2").kill()
		c.run(10 * time.Second)
		c.wantOn(f.Then.Base())
	}
}

func TestDryRunCountsANodeThatMayTryAgain(t *testing.T) {
	c := crashedOnN1(t)
	next := explain.Successors(c.node("n3").document(), "n2@h")["myapp"]
	c.order("n3", drain("n2"), "ok")
	c.wantOn(next.Base())
}

func TestDryRunKnowsDependencies(t *testing.T) {
	onlyOnN1 := func(c *cluster) { c.order("n1", machine.Command{Verb: machine.VerbStart, App: "db"}, "ok") }
	localDB := machine.AppConfig{App: "db", Defined: true, Type: policy.Temporary}
	for name, test := range map[string]struct {
		db     machine.AppConfig
		before func(*cluster)
		answer string
	}{
		"down":            {startedAtBoot(distributedApp(specOf("db", "n3"))), func(c *cluster) { c.node("n3").kill() }, "no other node"},
		"can't move":      {startedAtBoot(distributedApp(specOf("db", "n1"))), func(*cluster) {}, "no other node"},
		"moves too":       {startedAtBoot(distributedApp(specOf("db", "n1", "n3"))), func(*cluster) {}, "ok"},
		"local, only one": {localDB, onlyOnN1, "no other node"},
		"local, on all":   {startedAtBoot(localDB), func(*cluster) {}, "ok"},
	} {
		t.Run(name, func(t *testing.T) {
			c := needing(t, test.db)
			test.before(c)
			c.run(10 * time.Second)
			next := explain.Successors(c.node("n2").document(), "n1@h")["myapp"]
			if c.order("n2", drain("n1"), test.answer); (next != "") != (test.answer == "ok") {
				t.Errorf("the dry run says %q, and the drain %q", next, test.answer)
			}
		})
	}
}

func TestDrainKeepsAnAppWhoseDependencyIsNotReady(t *testing.T) {
	c := needing(t, startedAtBoot(distributedApp(specOf("db", "n3"))))
	c.node("n3").kill()
	c.node("n3").slowStart = time.Hour
	c.node("n3").boot()
	c.run(10 * time.Second)
	c.order("n2", drain("n1"), "myapp starts only after db, which is starting or moving. Try again when it runs. To see why, run: regent why db")
	c.wantOn("n1")
}

func TestRefusedDrainNamesAStoppedDependency(t *testing.T) {
	c := needing(t, startedAtBoot(distributedApp(specOf("db", "n3"))))
	c.order("n3", machine.Command{Verb: machine.VerbStop, App: "db"}, "ok")
	c.run(time.Second)
	c.order("n2", drain("n1"), "myapp starts only after db, which is stopped. Run first: regent start db")
	steps, cause := explain.DrainSteps(c.node("n2").document(), "n1@h", false)
	if want := "myapp can't move: it starts only after db, which does not run now (stopped)"; steps[0] != want || cause != "db" {
		t.Errorf("the dry run says %q, because of %q", steps, cause)
	}
}

func TestUndrainMovesAnAppBackAfterAConfigApply(t *testing.T) {
	c := running(t, nil)
	c.order("n2", drain("n1"), "ok")
	c.applyAt("n2", specOf("myapp", "n1", "n2"))
	c.order("n2", undrain("n1"), "ok")
	c.run(5 * time.Second)
	c.wantOn("n1")
}

func TestReloadOfOtherAppsKeepsACrashLoop(t *testing.T) {
	c := crashedOnN1(t)
	c.reloadAll([]policy.App{"base"}, append(c.apps, distributedApp(baseSpec))...)
	c.wantOn("n2")
}

func TestCheckNamesALocalAppThatIsDownOnOneNode(t *testing.T) {
	app := startedAtBoot(localApp)
	app.OnCrashLoop = policy.CrashNextNode
	c := clusterWith(t, app)
	c.bootAll()
	c.order("n3", machine.Command{Verb: machine.VerbPermit, App: "myapp"}, "ok")
	c.run(time.Second)
	if v := explain.Check(c.node("n1").document()); v.Level != explain.AllWell {
		t.Errorf("the operator has forbidden the app on n3, but the check says %+v", v)
	}
	c.node("n2").failStart = 99
	c.node("n2").crash("myapp", false)
	c.run(time.Minute)
	c.wantOn("n1")
	if v := explain.Check(c.node("n1").document()); v.Level != explain.Degraded || !strings.Contains(v.Reasons[0], "n2@h") {
		t.Errorf("the app fails on n2, but the check says %+v", v)
	}
}

func TestReloadForgetsOnlyTheFailureOfTheChangedMember(t *testing.T) {
	for changed, want := range map[policy.App]string{"base": "n2", "myapp": "n1"} {
		apps := []machine.AppConfig{startedAtBoot(distributedApp(baseSpec)), startedAtBoot(distributedApp(myappSpec))}
		apps[0].Spec.Together, apps[1].Spec.Together = []policy.App{"base", "myapp"}, []policy.App{"base", "myapp"}
		c := clusterWith(t, apps...)
		c.bootAll()
		c.node("n1").crash("myapp", false)
		c.run(5 * time.Second)
		c.wantOn("n2")
		c.reloadAll([]policy.App{changed}, apps...)
		c.wantOn(want)
	}
}

func TestHistorySaysThatAClaimHasWaitedForADependency(t *testing.T) {
	withAndWithout(t, "a dependency that moves too", func(t *testing.T, moves bool) {
		db := specOf("db", "n3")
		if moves {
			db = specOf("db", "n1", "n3")
		}
		c := needing(t, startedAtBoot(distributedApp(db)))
		c.node("n3").slowStart = 20 * time.Second
		c.trace.Reset()
		c.node("n1").kill()
		c.run(time.Minute)
		if trace := c.trace.String(); len(c.hosts("myapp")) != 1 || strings.Contains(trace, "it has waited until db ran") != moves {
			t.Error(trace)
		}
	})
}

func TestDryRunKnowsAnAppThatWaitsForItsFailover(t *testing.T) {
	s := specOf("myapp", "n1", "n2")
	s.Timeout = policy.Timeout(time.Minute)
	c := clusterWith(t, startedAtBoot(distributedApp(s)))
	c.bootAll()
	c.node("n1").kill()
	c.run(10 * time.Second)
	steps, cause := explain.DrainSteps(c.node("n3").document(), "n2@h", false)
	if want := "myapp needs n2@h: no other node can run it"; steps[0] != want || cause != "myapp" {
		t.Errorf("the dry run says %q, because of %q", steps, cause)
	}
	c.order("n3", drain("n2"), "no other node can run myapp")
}
