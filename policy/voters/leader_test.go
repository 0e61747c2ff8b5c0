package voters

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

var lease = policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage)

const now = machine.Instant(time.Hour)

func TestWhenTheLeaderStepsDown(t *testing.T) {
	type facts struct {
		Roster
		Leadership
	}
	nothing := func(*facts) {}
	stuck := func(f *facts) { f.Fence = now.Add(lease.Fence() / 4) }
	for _, c := range []struct {
		what, owners string
		change       func(*facts)
		want         LeaderChange
		to           node.Name
	}{
		{"nobody owns", "", nothing, KeepLeader, ""},
		{"leader and owner", "a", nothing, LeaderOwns, "b@b"},
		{"to whom owns fewest", "a a b", nothing, LeaderOwns, "c@c"},
		{"all own the same", "a b c", nothing, KeepLeader, ""},
		{"another leads", "a b", func(f *facts) { f.Leader = "b@b" }, KeepLeader, ""},
		{"not to whom is away", "a", func(f *facts) { f.Followers[0].Offline = true }, LeaderOwns, "c@c"},
		{"not to whom is behind", "a", func(f *facts) { f.Followers[0].Current = false }, LeaderOwns, "c@c"},
		{"not to the arbiter", "a a b", func(f *facts) { f.Arbiter = "c@c" }, LeaderOwns, "b@b"},
		{"not to the arbiter, even if it is the only follower", "a", func(f *facts) { f.Arbiter, f.Followers[0].Offline = "c@c", true }, KeepLeader, ""},
		{"the arbiter leads", "b b c", func(f *facts) { f.Arbiter = "a@a" }, LeaderOwns, "c@c"},
		{"the arbiter must lead", "", func(f *facts) { f.Arbiter, f.Followers[0].Offline, f.Followers[1].Current = "a@a", true, false }, KeepLeader, ""},
		{"a stuck leader has only the arbiter", "", func(f *facts) { stuck(f); f.Arbiter, f.Followers[0].Offline = "c@c", true }, LeaderStuck, "c@c"},
		{"alone", "a", func(f *facts) { f.Followers = nil }, KeepLeader, ""},
		{"the voters change", "a", func(f *facts) { f.Want = nodes("b") }, KeepLeader, ""},
		{"the leader's process owns a singleton", "", func(f *facts) {
			f.Status.Nodes = []status.Node{{Name: "a@a", PID: 7, Host: "h"}}
			f.Singletons = []candidate.Stored{{Record: &candidate.Record{Owner: candidate.NameOf(7, "h")}}}
		}, LeaderOwns, "b@b"},
		{"this leader is stuck", "", stuck, LeaderStuck, "b@b"},
		{"another leader is stuck", "", func(f *facts) { stuck(f); f.Leader = "b@b" }, LeaderStuck, ""},
		{"the leader is new", "", func(f *facts) { stuck(f); f.Led = lease.Fence() / 4 }, KeepLeader, ""},
		{"no session", "", func(f *facts) { f.Fence = 0 }, KeepLeader, ""},
	} {
		f := facts{founded("id", "a b c"), Leadership{
			Leader: "a@a", Led: time.Hour, Status: &machine.Status{Node: "a@a"}, Fence: now.Add(lease.Fence()),
			Followers: []Follower{{Node: "b@b", Current: true}, {Node: "c@c", Current: true}},
		}}
		for _, owner := range nodes(c.owners) {
			f.Status.Apps = append(f.Status.Apps, status.App{Node: owner})
		}
		c.change(&f)
		if got, to := f.ChangeLeader(f.Leadership, lease, now); got != c.want || to != c.to {
			t.Errorf("%s: %s %q, want %s %q", c.what, got, to, c.want, c.to)
		}
	}
}
