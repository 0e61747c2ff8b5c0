package machine

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// The voters in a node's files don't count once the cluster has a specification (B-10).
func TestOtherDefaultVotersChangeNothing(t *testing.T) {
	others := []node.Name{n1, n2, "n4@h"}
	loaded := policy.Spec{App: "loaded", Takeover: policy.Exclusive, OnCrashLoop: policy.CrashStop, Groups: [][]node.Name{{n1}}}
	boot := func(t *testing.T, timeout time.Duration) *rig {
		t.Helper()
		r := bareRig(t, config(func(c *Config) {
			c.Specification = &policy.SpecRecord{Node: n2, Digest: "ours", Voters: others, Specs: []policy.Spec{*c.Apps[0].Spec}}
		}))
		applied := *r.spec
		applied.Timeout = policy.Timeout(timeout)
		r.store(policy.Record{Key: policy.ConfigKey(), Config: &policy.SpecRecord{
			Node: n1, Session: "gone", Applied: true, Digest: "theirs", Voters: []node.Name{n1, n2, n3},
			Specs: []policy.Spec{applied}, Loaded: []policy.Spec{loaded},
		}})
		r.snapshot()
		return r
	}
	for _, timeout := range []time.Duration{5 * time.Second, 9 * time.Second} {
		r := boot(t, timeout)
		r.ok(r.write(OpRegister))
		if s := &r.m.spec; r.exit != nil || !s.inForce() || !slices.Equal(s.current.Voters, []node.Name{n1, n2, n3}) || len(s.current.Loaded) != 1 {
			t.Errorf("timeout %v: exit %+v, specification %+v", timeout, r.exit, s.current)
		}
	}
}
