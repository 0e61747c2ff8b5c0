package voters

import (
	"fmt"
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
		if may := f.MayChangeLeader(f.Leadership, lease, now); !may && c.want != KeepLeader || may && c.what == "no session" {
			t.Errorf("%s: the node asks the leader: %v", c.what, may)
		}
	}
}

func TestNodeWithoutAppsAsksTheLeaderBeforeItCountsAsStuck(t *testing.T) {
	for left, want := range map[time.Duration]bool{lease.Fence() - lease.Renew: false, lease.Fence()/3 + lease.Request: true} {
		l := Leadership{Status: &machine.Status{Node: "a@a"}, Fence: now.Add(left)}
		if got := founded("id", "a b c").MayChangeLeader(l, lease, now); got != want {
			t.Errorf("with %v left, the node asks: %v", left, got)
		}
	}
}

// The other voter owns an app and knows of no arbiter, so it hands the lead back each time.
func TestArbiterRarelyGivesUpALeadThatComesBack(t *testing.T) {
	l := Leadership{
		Leader: "c@c", Arbiter: "c@c", Led: time.Hour, Followers: []Follower{{Node: "a@a", Current: true}},
		Status: &machine.Status{Node: "c@c", Apps: []status.App{{Node: "a@a"}}},
	}
	roster := founded("id", "a b c")
	var times []time.Duration
	for since := time.Duration(0); since < time.Hour; since += 10 * time.Second {
		if change, _ := roster.ChangeLeader(l, lease, now.Add(since)); change != KeepLeader {
			l.Handovers.Add(now.Add(since))
			times = append(times, since)
		}
	}
	if got, want := fmt.Sprint(times), "[0s 10s 20s 30s 15m0s 30m0s 45m0s]"; got != want {
		t.Errorf("the arbiter hands over at %s, want %s", got, want)
	}
	l.Fence = now.Add(lease.Fence() / 4)
	if change, to := roster.ChangeLeader(l, lease, now); change != LeaderStuck || to != "a@a" {
		t.Errorf("a stuck arbiter: %s %q", change, to)
	}
	l.Arbiter, l.Fence, l.Status.Apps[0].Node = "a@a", 0, "c@c"
	if change, _ := roster.ChangeLeader(l, lease, now); change != KeepLeader {
		t.Errorf("a voter that has often handed over gives the lead to the arbiter: %s", change)
	}
}
