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
	c.wantInTrace("Run: regent config apply FILE")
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
