package manager

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// If the check of the voter's replica hangs, the status reports the hang instead of waiting.
func TestReplicaOnAHangingDiskIsIncomplete(t *testing.T) {
	var c *replica
	now := clock{}.Now()
	if why := c.behind(now); why != "" {
		t.Errorf("a node without a server: %s", why)
	}
	c = &replica{}
	c.lastCheck.Store(&copyCheck{at: now})
	if why := c.behind(now.Add(checkAgeMax)); why != "" {
		t.Errorf("complete a moment ago: %s", why)
	}
	if why := c.behind(now.Add(checkAgeMax + time.Second)); !strings.Contains(why, "for 4s") {
		t.Errorf("an old look says %q", why)
	}
	c.lastCheck.Store(&copyCheck{at: now, behind: "stream catching up"})
	if why := c.behind(now); why != "stream catching up" {
		t.Errorf("it says %q", why)
	}
	c.fault.Store("damaged")
	if why := c.behind(now); why != "stream catching up; damaged" {
		t.Errorf("it says %q", why)
	}
}

func TestLeaderThatOwnsAppsStepsDown(t *testing.T) {
	app := func(n node.Name) status.App { return status.App{Node: n} }
	peer := func(n string) kv.Peer { return kv.Peer{Name: n, Current: true} }
	for _, c := range []struct {
		what   string
		leader string
		peers  []kv.Peer
		apps   []status.App
		to     string
		move   bool
	}{
		{"nobody owns", self, []kv.Peer{peer("n2"), peer("n3")}, nil, "n2", false},
		{"leader and owner", self, []kv.Peer{peer("n2"), peer("n3")}, []status.App{app(self)}, "n2", true},
		{"to whom owns fewest", self, []kv.Peer{peer("n2"), peer("n3")}, []status.App{app(self), app(self), app("n2")}, "n3", true},
		{"all own the same", self, []kv.Peer{peer("n2"), peer("n3")}, []status.App{app(self), app("n2"), app("n3")}, "n2", false},
		{"another leads", "n2", []kv.Peer{peer(self), peer("n3")}, []status.App{app("n2")}, "", false},
		{"not to whom is away", self, []kv.Peer{{Name: "n2", Current: true, Offline: true}, peer("n3")}, []status.App{app(self)}, "n3", true},
		{"not to whom is behind", self, []kv.Peer{{Name: "n2"}, peer("n3")}, []status.App{app(self)}, "n3", true},
		{"alone", self, nil, []status.App{app(self)}, "", false},
	} {
		q := kv.Quorum{OK: true, Leader: c.leader, Peers: c.peers}
		if to, move := betterLeader(q, &machine.Status{Node: self, Apps: c.apps}, nil); string(to) != c.to || move != c.move {
			t.Errorf("%s: %q %t, want %q %t", c.what, to, move, c.to, c.move)
		}
	}
}

func TestLeaderIsNotStuckWithoutASession(t *testing.T) {
	if leaderStuck(kv.Quorum{Led: time.Hour}, policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage), 0) {
		t.Error("the leader counts as stuck")
	}
}
