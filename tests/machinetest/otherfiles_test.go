package machinetest

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// withAndWithoutApply runs myapp on n1, by lists that come from the files of the first boot or from a command.
func withAndWithoutApply(t *testing.T, test func(*cluster)) {
	withAndWithout(t, "an apply", func(t *testing.T, applied bool) {
		c := runningOnN1(t, 3, func(c *cluster) { c.voters = 3 })
		if applied {
			c.applyAt("n1", myappSpec)
		}
		test(c)
	})
}

func (c *cluster) wantStoredLists(specs ...policy.Spec) {
	c.t.Helper()
	if got := c.records[policy.ConfigKey()].Config.Specs; !policy.SameSpecs(got, specs) {
		c.t.Errorf("the cluster has %v, want %v", got, specs)
	}
}

func TestNodeWithOtherFilesStaysUp(t *testing.T) {
	withAndWithoutApply(t, func(c *cluster) {
		n2 := c.node("n2")
		n2.files = []policy.Spec{specOf("myapp", "n3", "n1")}
		n2.reboot()
		c.wantTracedTimes(1, "the files of this node differ")
		c.node("n1").kill()
		c.run(time.Minute)
		c.wantOn("n2") // its own files don't list it
		c.wantTracedTimes(1, "START")
		c.wantTracedTimes(0, "exit 6")
		c.wantStoredLists(myappSpec)
	})
}

// n3 has no session when the boot of n2 brings the quorum back. It still uses the cluster's lists.
func TestOtherFilesDoNotWinWhenTheQuorumReturns(t *testing.T) {
	withAndWithoutApply(t, func(c *cluster) {
		n2, n3 := c.node("n2"), c.node("n3")
		c.node("n1").kill()
		n2.kill()
		c.run(10 * time.Second)
		n2.files, n3.storeless = []policy.Spec{specOf("myapp", "n3", "n1")}, true
		n2.boot()
		c.run(20 * time.Second)
		n3.storeless = false
		n3.reconnect()
		c.wantOn("n2")
		c.wantStoredLists(myappSpec)
	})
}

func TestErlangsRulesEndANodeWithOtherFiles(t *testing.T) {
	withAndWithoutApply(t, func(c *cluster) {
		n2, erlang := c.node("n2"), myappSpec
		erlang.Rules = policy.ErlangRules
		n2.files = []policy.Spec{erlang}
		n2.reboot()
		c.wantTracedTimes(1, "n2 exit 6")
		c.wantOn("n1")
	})
}

func TestStatusSaysWhetherOtherFilesEndANode(t *testing.T) {
	for rules, exits := range map[policy.Rules]bool{policy.RegentRules: false, policy.ErlangRules: true} {
		c, edited := runningOnN1(t, 3), specOf("myapp", "n3")
		edited.Rules = rules
		c.node("n2").step(machine.FilesRead{Specs: []policy.Spec{edited}})
		c.run(time.Second)
		if got := c.node("n1").document().Files; len(got) != 1 || got[0].RestartFails != exits || got[0].Unapplied == exits {
			t.Errorf("rules %s: %+v", rules, got)
		}
	}
}

// The files of n2 have other voters, and so another list for the job.
func TestEditOfServersLeavesAJobAlone(t *testing.T) {
	withAndWithoutApply(t, func(c *cluster) {
		n2 := c.node("n2")
		n2.files = []policy.Spec{specOf("myapp", "n2")}
		c.conf = func(cfg *machine.Config) {
			cfg.SpecsBeside = func(cluster []policy.Spec, voters []node.Name) []policy.Spec {
				if slices.Equal(voters, c.records[policy.ConfigKey()].Config.Voters) {
					return cluster
				}
				return n2.files
			}
			cfg.Specification = new(cfg.Specification.WithVoters("c", []node.Name{n2.name}))
		}
		n2.reboot()
		c.wantTracedTimes(0, "the files of this node differ")
		c.wantStoredLists(myappSpec)
		c.node("n1").kill()
		c.run(time.Minute)
		c.wantOn("n2")
	})
}
