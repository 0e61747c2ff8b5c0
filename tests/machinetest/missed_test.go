package machinetest

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/scope"
)

// versions has the settings of myapp on each node. They outlast a restart.
type versions struct {
	*checked
	files map[string]*policy.Files
}

// afterMissedApply runs the test when n1, the best node, has returned with the settings that an apply has replaced.
func afterMissedApply(t *testing.T, test func(versions)) {
	aloneAndInGroup(t, func(*machine.AppConfig) {}, func(c *checked) {
		v := versions{c, map[string]*policy.Files{}}
		v.reloads("one", "n1", "n2", "n3")
		c.run(10 * time.Second)
		c.node("n1").kill()
		c.run(20 * time.Second)
		v.applies("two", "n2", "n3")
		v.boots("n1")
		c.run(time.Minute)
		c.wantStarts("n1 n2", "n2")
		test(v)
	})
}

func (v versions) reloads(hash string, nodes ...string) {
	for _, n := range nodes {
		f := cmp.Or(v.files[n], &policy.Files{})
		v.files[n], f.Hashes = f, map[string]string{"apps.myapp": hash}
		missed.NoteReturns(f, nil, policy.Time(v.now))
		missed.KeepValid(f)
		v.node(n).step(machine.FilesRead{Files: *f})
	}
}

func (v versions) applies(hash string, nodes ...string) {
	for _, n := range nodes {
		f, old := v.files[n], v.files[n].Hashes["apps.myapp"]
		f.Hashes = map[string]string{"apps.myapp": hash}
		missed.NoteApply(f, "apps.myapp", old, policy.Time(v.now))
		v.node(n).step(machine.FilesRead{Files: *f})
	}
}

func (v versions) boots(nodes ...string) {
	for _, n := range nodes {
		v.node(n).boot()
		v.node(n).step(machine.FilesRead{Files: *v.files[n]})
	}
}

// wantNamed checks which nodes the verdict of a node calls outdated.
func (v versions) wantNamed(at, nodes string) {
	v.t.Helper()
	verdict := explain.Check(v.node(at).document())
	_, named, _ := strings.Cut(strings.Join(verdict.Reasons, "\n"), "a regent apply has not reached ")
	if named, _, _ = strings.Cut(named, ": "); named != nodes || nodes == "" && verdict.Level != explain.AllWell {
		v.t.Errorf("verdict of %s: %+v, want %q", at, verdict, nodes)
	}
}

func TestNodeThatHasMissedAnApplyWaitsUntilItCatchesUp(t *testing.T) {
	afterMissedApply(t, func(v versions) {
		v.wantNamed("n1", "n1@h")
		v.wantNamed("n3", "n1@h")
		v.wantWhy("n3", "regent apply FILE")
		v.wantReply("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "has missed a regent apply")
		v.applies("three", "n2", "n3")
		v.run(time.Minute)
		v.wantStarts("", "n2")
		v.applies("three", "n1")
		v.run(time.Minute)
		v.wantStarts("n1", "n1")
		v.wantNamed("n3", "")
	})
}

func TestFailoverPrefersNewSettingsButTakesOldOnes(t *testing.T) {
	scope.Slow(t)
	afterMissedApply(t, func(v versions) {
		v.node("n2").kill()
		v.run(20 * time.Second)
		v.wantStarts("n3", "n3")
		v.boots("n2")
		v.run(time.Minute)
		v.wantStarts("n2", "n2")

		v.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: "myapp"})
		v.run(5 * time.Second)
		v.wantReply("n1", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "has missed a regent apply")
		v.node("n2").kill()
		v.run(20 * time.Second)
		v.wantStarts("n1", "n1")
		v.boots("n2")
		v.run(time.Minute)
		v.wantStarts("", "n1") // a healthy app stays
		v.wantNamed("n2", "n1@h")
	})
}

func TestForecastKnowsThatAnOutdatedNodeIsTheLastResort(t *testing.T) {
	afterMissedApply(t, func(v versions) {
		if f := explain.ForecastOf(v.node("n3").document(), "n2@h")[0]; f.Then != "n3@h" || f.TriesFirst != "" {
			t.Errorf("with another standby: %+v", f)
		}
		v.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: "myapp"})
		v.run(5 * time.Second)
		if f := explain.ForecastOf(v.node("n3").document(), "n2@h")[0]; f.Then != "n1@h" || !strings.Contains(f.Reason, "old settings") {
			t.Errorf("without one: %+v", f)
		}
	})
}

func TestOutdatedNodeDoesNotWinAfterAPowerFailure(t *testing.T) {
	scope.Slow(t)
	afterMissedApply(t, func(v versions) {
		v.powerOff()
		v.run(time.Minute)
		v.boots("n1", "n2", "n3")
		v.run(time.Minute)
		v.wantStarts("n2", "n2")
	})
}

func TestLaterApplyCanBringOldSettingsBack(t *testing.T) {
	scope.Slow(t)
	afterMissedApply(t, func(v versions) {
		v.node("n3").kill()
		v.run(20 * time.Second)
		v.applies("one", "n1", "n2")
		v.boots("n3")
		v.run(time.Minute)
		v.wantStarts("n1", "n1")
		v.wantNamed("n2", "n3@h")
	})
}

func TestSettingsMayDifferOnPurpose(t *testing.T) {
	afterMissedApply(t, func(v versions) {
		v.reloads("its own", "n1")
		v.run(time.Minute)
		v.wantStarts("n1", "n1")
		v.wantNamed("n2", "")
	})
}

func TestNodeThatHasMissedAWayBackBarsNobody(t *testing.T) {
	afterMissedApply(t, func(v versions) {
		v.node("n3").kill()
		v.run(20 * time.Second)
		v.reloads("one", "n2")
		v.boots("n3")
		v.run(time.Minute)
		v.wantStarts("n1", "n1")
		v.wantNamed("n3", "")
	})
}

func TestRehearsalReturnsToAnOutdatedOwner(t *testing.T) {
	scope.Slow(t)
	afterMissedApply(t, func(v versions) {
		v.node("n3").call(machine.Command{Verb: machine.VerbPermit, App: "myapp"})
		v.run(5 * time.Second)
		v.node("n2").kill()
		v.run(20 * time.Second)
		v.boots("n2")
		v.run(time.Minute)
		v.wantStarts("n1", "n1")

		head := v.apps[len(v.apps)-1].App
		v.node("n1").step(machine.Lent{App: head, To: "n2@h"})
		v.run(time.Second)
		v.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: head, Trial: true})
		v.run(10 * time.Second)
		v.wantStarts("n2", "n2")
		v.node("n1").call(machine.Command{Verb: machine.VerbTakeover, App: head, Returns: true})
		v.run(10 * time.Second)
		v.node("n1").step(machine.Lent{App: head, Ends: true})
		v.run(time.Minute)
		v.wantStarts("n1", "n1")
	})
}

func TestChangedJobKeepsItsAppOffAnOutdatedNode(t *testing.T) {
	g, _, _ := bootJob(t)
	v := versions{&checked{cluster: g.cluster}, map[string]*policy.Files{}}
	v.reloads("one", "n1", "n2", "n3")
	v.applies("two", "n2", "n3")
	takeover := machine.Command{Verb: machine.VerbTakeover, App: "vip"}
	g.node("n2").call(takeover)
	g.run(time.Minute) // a move waits for the run of the job
	g.wantOn("n2")
	g.order("n1", takeover, "has missed a regent apply")
	v.applies("two", "n1")
	g.run(5 * time.Second)
	g.node("n1").call(takeover)
	g.run(time.Minute)
	g.wantOn("n1")
}
