package machine

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// A booting node must use the specification in the store, even if its own files differ and no other
// node is up. The list of voters is the exception. If no running node uses the stored list, the
// booting node replaces it, and keeps all other stored settings (B-10).
func TestVotersChangeOnlyIfNoLiveNodeUsesThem(t *testing.T) {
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
	t.Run("other voters", func(t *testing.T) {
		r := boot(t, 5*time.Second)
		r.ok(r.write(OpRegister))
		rec := r.write(OpSpec).Write.Record.Config
		if !rec.Applied || rec.Digest != "ours" || !slices.Equal(rec.Voters, others) || len(rec.Loaded) != 1 || rec.Node != n2 {
			t.Errorf("it writes %+v", rec)
		}
		if r.exit != nil {
			t.Errorf("exit %+v", r.exit)
		}
	})
	t.Run("other voters and another failover timeout", func(t *testing.T) {
		r := boot(t, 9*time.Second)
		if r.exit == nil || r.exit.Code != exitDigest {
			t.Errorf("exit %+v", r.exit)
		}
	})
}
