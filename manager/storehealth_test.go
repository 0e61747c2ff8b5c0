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

// A look that does not come back is no look: the status says so and waits for
// nothing.
func TestOwnCopyBehindAStandingDisk(t *testing.T) {
	var c ownCopy
	now := clock{}.Now()
	if why := c.behind(now); why != "" {
		t.Errorf("a node without a server: %s", why)
	}
	c.last.Store(&copyCheck{at: now})
	if why := c.behind(now.Add(copyMax)); why != "" {
		t.Errorf("complete a moment ago: %s", why)
	}
	if why := c.behind(now.Add(copyMax + time.Second)); !strings.Contains(why, "for 3s") {
		t.Errorf("an old look says %q", why)
	}
	c.last.Store(&copyCheck{at: now, behind: "stream catching up"})
	if why := c.behind(now); why != "stream catching up" {
		t.Errorf("it says %q", why)
	}
	fault := "damaged"
	c.fault.Store(&fault)
	if why := c.behind(now); why != "stream catching up; damaged" {
		t.Errorf("it says %q", why)
	}
}

func TestLeadershipIsKeptOffOwners(t *testing.T) {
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
		if to, move := leaderTarget(q, &machine.Status{Apps: c.apps}, self); to != c.to || move != c.move {
			t.Errorf("%s: %q %t, want %q %t", c.what, to, move, c.to, c.move)
		}
	}
}

// A store that acknowledges nothing is noticed while there is time to act.
func TestWedgedStore(t *testing.T) {
	n := nodeWith(t, manyApps)
	now := clock{}.Now()
	for _, c := range []struct {
		left float64 // of the fence
		want bool
	}{{0.9, false}, {0.5, false}, {0.2, true}, {-0.1, true}} {
		fence := now.Add(timesFence(n, c.left))
		if got := leaderStuck(kv.Quorum{Led: time.Hour}, n.plan.lease, fence, now); got != c.want {
			t.Errorf("%v of the fence left: wedged %t", c.left, got)
		}
	}
	if leaderStuck(kv.Quorum{Led: time.Hour}, n.plan.lease, 0, now) {
		t.Error("wedged without a session")
	}
}

func timesFence(n *Node, x float64) time.Duration {
	return time.Duration(x * float64(n.plan.lease.Fence()))
}

func TestNewLeaderIsNotStuck(t *testing.T) {
	lease := policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage)
	now := machine.Instant(0).Add(time.Hour)
	for led, want := range map[time.Duration]bool{lease.Request: false, lease.TTL: true} {
		if got := leaderStuck(kv.Quorum{Led: led}, lease, now.Add(lease.Renew), now); got != want {
			t.Errorf("a leader since %v: stuck is %v", led, got)
		}
	}
}
