package floatingip

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	route "github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

func TestARungIsNeverLateAndLastsUntilTheNextWrite(t *testing.T) {
	for usual := time.Second; usual < policy.TTLMax; usual *= 2 {
		l := ladder{}.next(usual)
		for left := -usual; left < 2*usual; left += usual / 301 {
			n, ok := l.rung(left)
			d := keyTimeout(time.Duration(n) * l.step)
			if ok && (d > keyTimeout(left) || slew.Elapsed(d) <= left/2) || !ok && left > usual/2 && left <= usual {
				t.Fatalf("with %v of %v left, the key lasts %v (%v)", left, usual, d, ok)
			}
		}
	}
}

// generation counts the changes of the ruleset.
func generation(t *testing.T, g *gate) uint32 {
	t.Helper()
	reply, err := g.socket.Execute(netlink.Message{Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request}, Data: make([]byte, 4)})
	must(t, err)
	return binary.BigEndian.Uint32(reply[0].Data[8:])
}

// actsFor returns for how long the kernel keeps the address in a set.
func actsFor(t *testing.T, g *gate, set *nftables.Set) time.Duration {
	t.Helper()
	all, err := g.conn.GetSetElements(set)
	if must(t, err); len(all) == 0 {
		return 0
	}
	return all[0].Expires
}

func openGates(t *testing.T, left time.Duration) (gates []*gate) {
	for _, ip := range []string{"10.0.0.9", "fd00::9"} {
		g, err := newGate(netip.MustParseAddr(ip))
		must(t, err)
		must(t, g.write(left, left))
		gates = append(gates, g)
	}
	return gates
}

func mustEndIn(t *testing.T, g *gate, left time.Duration) {
	t.Helper()
	for i := range g.keys {
		if key, lock := actsFor(t, g, g.keys[i]), actsFor(t, g, g.locks[i]); key > keyTimeout(left)+10*time.Millisecond || key < left*2/3 || lock < left-time.Minute {
			t.Errorf("%v, family %d: with %v left, the key acts for %v and the lock for %v", g.ip, g.keys[i].Table.Family, left, key, lock)
		}
	}
}

func TestRenewalsLeaveTheRulesetAlone(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	for _, g := range openGates(t, time.Hour) {
		for _, left := range []time.Duration{70 * time.Minute, 31 * time.Minute, time.Hour, 15 * time.Minute, time.Hour} {
			wait.For(t, "a renewal changes no rule", func() bool { // a busy kernel may be late with a receipt
				before := generation(t, g)
				must(t, g.openFor(func() time.Duration { return left }))
				mustEndIn(t, g, left)
				return generation(t, g) == before
			})
		}
	}
}

func TestTheKeyOfAKnockExpires(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	const left = 300 * time.Millisecond
	for _, g := range openGates(t, left) {
		must(t, route.AddrAdd(linkOf(t, &route.Handle{}, "eth0"), &route.Addr{IPNet: route.NewIPNet(g.ip.AsSlice()), Flags: unix.IFA_F_NODAD}))
		time.Sleep(left)
		wait.For(t, "a knock opens the gate", func() bool { return g.knock(left) && answers(g.ip.String()) })
		time.Sleep(left + 20*time.Millisecond)
		if answers(g.ip.String()) || slices.ContainsFunc(g.keys, func(key *nftables.Set) bool { return actsFor(t, g, key) > 0 }) {
			t.Errorf("%v answers after its deadline", g.ip)
		}
	}
}

func TestALostKnockIsReplacedAndCantActLater(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	lo := linkOf(t, &route.Handle{}, "lo")
	for _, g := range openGates(t, time.Hour) {
		old := *g
		must(t, route.LinkSetDown(lo))
		must(t, g.openFor(func() time.Duration { return time.Hour / 2 }))
		must(t, route.LinkSetUp(lo))
		if old.knock(time.Hour) {
			t.Errorf("%v: an old knock has got a receipt", g.ip)
		}
		mustEndIn(t, g, time.Hour/2)
	}
}
