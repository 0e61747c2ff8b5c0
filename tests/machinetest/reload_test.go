package machinetest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

func (c *cluster) reloadAll(renewed []policy.App, apps ...machine.AppConfig) {
	for _, n := range c.nodes {
		n.call(machine.Command{Verb: machine.VerbReload, Reload: &machine.Reload{Apps: apps, Renewed: renewed}})
	}
	c.run(5 * time.Second)
}

func (n *testNode) showsMyapp() bool {
	return slices.ContainsFunc(n.m.Status().Apps, func(a status.App) bool { return a.Name == "myapp" })
}

func TestReloadRestartsOnlyRenewedAppsAndMovesNothing(t *testing.T) {
	apps := []machine.AppConfig{startedAtBoot(distributedApp(baseSpec)), startedAtBoot(distributedApp(myappSpec))}
	c := clusterWith(t, apps...)
	c.bootAll()
	owner := c.node(c.hosts("myapp")[0])
	other := c.node(c.hosts("base")[0])
	run, untouched, epoch := owner.runOf("myapp"), other.runOf("base"), owner.m.Status().Apps[1].Epoch
	c.reloadAll([]policy.App{"myapp"}, apps...)
	c.wantCopies(1)
	if owner.runOf("myapp") <= run || other.runOf("base") != untouched || owner.m.Status().Apps[1].Epoch != epoch {
		c.failWithTrace("only myapp should have restarted, under the same claim")
	}
}

// As a local app, the new app would run on all three nodes.
func TestReloadedDistributedAppWaitsForConfigApply(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec))
	c.bootAll()
	c.reloadAll(nil, distributedApp(baseSpec), startedAtBoot(distributedApp(myappSpec)))
	c.node("n2").call(machine.Command{Verb: machine.VerbStart, App: "myapp"})
	c.run(5 * time.Second)
	c.wantCopies(0)
	c.wantInTrace("Run: regent apply")
	c.applyAt("n1", baseSpec, myappSpec)
	c.run(5 * time.Second)
	c.wantCopies(1)
}

func TestReloadDefinesAnAppliedApp(t *testing.T) {
	c := clusterWith(t, distributedApp(baseSpec))
	c.bootAll()
	c.applyAt("n1", baseSpec, myappSpec)
	c.reloadAll(nil, distributedApp(baseSpec), startedAtBoot(distributedApp(myappSpec)))
	c.wantCopies(1)
}

func TestReloadCannotMakeADistributedAppLocal(t *testing.T) {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	c.bootAll()
	c.reloadAll([]policy.App{"myapp"}, startedAtBoot(localApp))
	c.wantCopies(1)
}

func TestReloadAddsAndRemovesALocalApp(t *testing.T) {
	base := distributedApp(baseSpec)
	c := clusterWith(t, base)
	c.bootAll()
	for range 2 {
		c.reloadAll(nil, base, startedAtBoot(localApp))
		c.wantCopies(3)
		c.reloadAll(nil, base)
		c.wantCopies(3)
		c.stopAll()
		c.reloadAll(nil, base)
		if c.node("n1").showsMyapp() {
			c.failWithTrace("the removed app is still in the status")
		}
	}
}

func TestStatusNamesNodesWhoseFilesDiffer(t *testing.T) {
	c := clusterWith(t, distributedApp(myappSpec))
	c.bootAll()
	tell := func(name, cookie, hash string, state policy.FileState, spec policy.Spec) {
		c.node(name).step(machine.FilesRead{Files: policy.Files{State: state, Cookie: cookie, Hashes: map[string]string{"apps.myapp": hash}}, Specs: []policy.Spec{spec}})
		c.run(time.Second)
	}
	want := func(problems ...string) {
		t.Helper()
		var got []string
		for _, p := range c.node("n2").document().Files {
			got = append(got, p.Kind+" "+p.Nodes[0].Base()+strings.Join(p.Keys, ""))
		}
		if !slices.Equal(got, problems) {
			t.Errorf("got %q, want %q", got, problems)
		}
	}
	tell("n2", "k", "a", "", myappSpec)
	tell("n3", "k", "a", "", myappSpec)
	tell("n1", "another cookie", "b", "", myappSpec)
	want()
	tell("n1", "k", "b", "", myappSpec)
	tell("n3", "k", "a", policy.FilesChanged, specOf("myapp", "n3", "n2", "n1"))
	want("not_reloaded n3", "differs_from_cluster n3", "differs_from_nodes n1apps.myapp")
	c.node("n1").kill()
	c.applyAt("n2", specOf("myapp", "n3", "n2", "n1"))
	c.run(5 * time.Second)
	want("not_reloaded n3", "differs_from_cluster n2")
}

// withoutCommandOnN1 runs myapp on n2 by a lasting start. Only a later reload gives n1 the app's command.
func withoutCommandOnN1(t *testing.T, spec policy.Spec) (c *cluster, reloadN1 func()) {
	apps := []machine.AppConfig{distributedApp(baseSpec), distributedApp(spec)}
	c = clusterWith(t, apps[0])
	c.bootAll()
	c.applyAt("n2", baseSpec, spec)
	reload := machine.Command{Verb: machine.VerbReload, Reload: &machine.Reload{Apps: apps}}
	c.order("n2", reload, "ok")
	c.order("n3", reload, "ok")
	c.run(time.Second)
	c.order("n2", startInCluster, "ok")
	c.wantOn("n2")
	return c, func() {
		c.order("n1", reload, "ok")
		c.run(time.Minute)
	}
}

func TestReloadOnANewlyListedNodeMovesNoApp(t *testing.T) {
	c, reloadN1 := withoutCommandOnN1(t, specOf("myapp", "n2", "n3"))
	c.applyAt("n2", baseSpec, myappSpec)
	reloadN1()
	c.wantOn("n2")
	c.node("n2").kill()
	c.run(10 * time.Second)
	c.wantOn("n1")
}

func TestReloadDoesNotUndoATakeover(t *testing.T) {
	c, reloadN1 := withoutCommandOnN1(t, myappSpec)
	c.order("n3", machine.Command{Verb: machine.VerbTakeover, App: "myapp"}, "ok")
	reloadN1()
	c.wantOn("n3")
}

func TestReloadSkipsNoFailoverTimeout(t *testing.T) {
	spec := myappSpec
	spec.Timeout = policy.Infinite
	c, reloadN1 := withoutCommandOnN1(t, spec)
	c.node("n2").kill()
	c.run(10 * time.Second)
	reloadN1()
	c.wantOn("")
}
