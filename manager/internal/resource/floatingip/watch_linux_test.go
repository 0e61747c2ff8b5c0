package floatingip

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/wait"
)

// watch returns a function that returns the latest finding.
func watch(t *testing.T, ips ...config.FloatingIP) func() *Finding {
	var latest atomic.Pointer[Finding]
	latest.Store(&Finding{})
	configs := make(chan *config.Config)
	go Watch(t.Context(), configs, func(_ policy.App, f Finding) { latest.Store(&f) }, slog.Default())
	configs <- &config.Config{Apps: []config.App{{Name: "web", FloatingIPs: ips}}}
	return latest.Load
}

func awaitReach(t *testing.T, latest func() *Finding, want policy.Reach) {
	t.Helper()
	wait.For(t, fmt.Sprintf("%+v", want), func() bool { return latest().Reach == want })
}

func parsed(text string) *netlink.Addr {
	addr, _ := netlink.ParseAddr(text)
	addr.Flags = unix.IFA_F_NODAD
	return addr
}

func TestARouterAnswersByARP(t *testing.T) { routerComesAndGoes(t, both[0], parsed("10.0.0.2/24")) }
func TestARouterAnswersByNDP(t *testing.T) { routerComesAndGoes(t, both[1], parsed("fd00::2/64")) }

func routerComesAndGoes(t *testing.T, ip config.FloatingIP, router *netlink.Addr) {
	if !inOwnNetwork(t) {
		return
	}
	must(t, netlink.RouteAdd(&netlink.Route{Gw: router.IP}))
	latest, far := watch(t, ip), linkOf(t, neighbour, "eth0")
	awaitReach(t, latest, policy.Reach{Answered: 1, RouterAnswers: 1})
	all, err := neighbour.AddrList(far, netlink.FAMILY_ALL)
	must(t, err)
	for _, a := range all {
		must(t, neighbour.AddrDel(far, &a))
	}
	if awaitReach(t, latest, policy.Reach{Lost: 1}); !latest().Certain {
		t.Error("the loss of the router and of all others is no fault")
	}
	near := linkOf(t, &netlink.Handle{}, "eth0")
	must(t, netlink.LinkSetDown(near))
	awaitReach(t, latest, policy.Reach{Down: 1})
	must(t, neighbour.AddrAdd(far, router))
	must(t, netlink.LinkSetUp(near))
	awaitReach(t, latest, policy.Reach{Answered: 1, RouterAnswers: 1})
}

func TestANeighbourHidesNoSilentRouter(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	router, far := parsed("10.0.0.254/32"), linkOf(t, neighbour, "eth0")
	must(t, netlink.NeighSet(&netlink.Neigh{
		LinkIndex: linkOf(t, &netlink.Handle{}, "eth0").Attrs().Index, IP: net.ParseIP("10.0.0.2"), State: netlink.NUD_STALE, HardwareAddr: far.Attrs().HardwareAddr,
	}))
	must(t, netlink.RouteAdd(&netlink.Route{Gw: router.IP}))
	latest := watch(t, both[0])
	awaitReach(t, latest, policy.Reach{Answered: 1, RouterSilent: 1})
	must(t, neighbour.AddrAdd(far, router))
	awaitReach(t, latest, policy.Reach{Answered: 1, RouterAnswers: 1})
	must(t, neighbour.AddrDel(far, router))
	if awaitReach(t, latest, policy.Reach{Answered: 1, RouterSilent: 1}); latest().Certain {
		t.Error("a silent router alone counts as a fault")
	}
}

func TestALostRouteToTheSubnetIsNoticed(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	for i, router := range []*netlink.Addr{parsed("10.0.0.2/24"), parsed("fd00::2/64")} {
		index, way := linkOf(t, &netlink.Handle{}, "eth0").Attrs().Index, &netlink.Route{Gw: router.IP}
		subnet := &netlink.Route{LinkIndex: index, Scope: netlink.SCOPE_LINK, Dst: &net.IPNet{IP: router.IP.Mask(router.Mask), Mask: router.Mask}}
		must(t, netlink.RouteAdd(way))
		latest := watch(t, both[i])
		awaitReach(t, latest, policy.Reach{Answered: 1, RouterAnswers: 1})
		must(t, netlink.RouteDel(way))
		must(t, netlink.RouteDel(subnet))
		if awaitReach(t, latest, policy.Reach{Quiet: 1}); !latest().Certain {
			t.Error("the loss is no fault if all nodes share it")
		}
		must(t, netlink.RouteAdd(subnet))
		awaitReach(t, latest, policy.Reach{Answered: 1, RouterAnswers: 1})
	}
}

func TestAGatewayNoticesTheLossOfItsDefaultRoute(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	ip, way := floating("10.9.0.9/24", "eth0"), &netlink.Route{Gw: net.ParseIP("10.9.0.2"), Priority: 100}
	must(t, neighbour.AddrAdd(linkOf(t, neighbour, "eth0"), parsed("10.9.0.2/24")))
	i := started(t, start(renewed, func() {}, ip))
	wait.For(t, "the address is held", func() bool { return heldFor(ip.Address.Addr()) > 0 })
	must(t, netlink.RouteAdd(way))
	latest := watch(t, ip)
	named := func() bool { return latest().Certain && strings.Contains(latest().Why, "default route via 10.9.0.2") }
	awaitReach(t, latest, policy.Reach{Answered: 1})
	must(t, netlink.RouteAdd(&netlink.Route{LinkIndex: loopback, Dst: parsed("0.0.0.0/0").IPNet})) // a better route, as of a VPN
	for _, repair := range []func(){func() { must(t, netlink.RouteAdd(way)) }, i.Stop} {
		must(t, netlink.RouteDel(way))
		if wait.For(t, "the loss is named", named); latest().Reach != (policy.Reach{Answered: 1}) {
			t.Errorf("the loss would move the app: %+v", latest())
		}
		repair()
		wait.For(t, "the loss is over", func() bool { return !named() })
	}
}

func TestTheRouteIsSoughtToAnotherMachine(t *testing.T) {
	own := []netlink.Addr{*parsed("10.0.0.8/24")}
	for ip, want := range map[string]string{"10.0.0.254": "10.0.0.252", "10.0.0.9": "10.0.0.11", "10.0.0.1": "10.0.0.3", "10.0.0.20": "10.0.0.21"} {
		if got := neighbourOf(net.ParseIP(ip).To4(), own); got.String() != want {
			t.Errorf("%s: got %v, want %s", ip, got, want)
		}
	}
}

func TestASecondHolderIsNamedWhileItLasts(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	started(t, start(renewed, func() {}, both...))
	four, six, far := watch(t, both[0]), watch(t, both[1]), linkOf(t, neighbour, "eth0")
	for _, ip := range both {
		must(t, neighbour.AddrAdd(far, parsed(ip.Address.String())))
	}
	wait.For(t, "both are named", func() bool {
		return strings.Count(four().SecondHolder+six().SecondHolder, far.Attrs().HardwareAddr.String()) == 2
	})
	for _, ip := range both {
		must(t, neighbour.AddrDel(far, parsed(ip.Address.String())))
	}
	wait.For(t, "none is named", func() bool { return four().SecondHolder+six().SecondHolder == "" })
}

func TestAnOwnAddressThatComesLateSurvives(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	for _, name := range []string{"all", "eth0"} {
		must(t, os.WriteFile("/proc/sys/net/ipv4/conf/"+name+"/promote_secondaries", []byte("0"), 0))
	}
	source := func(to string) string {
		routes, err := netlink.RouteGet(net.ParseIP(to))
		must(t, err)
		return routes[0].Src.String()
	}
	eth0 := linkOf(t, &netlink.Handle{}, "eth0")
	i := started(t, start(renewed, func() {}, floating("10.9.0.9/24", "eth0"), floating("fd09::9/64", "eth0")))
	must(t, netlink.AddrAdd(eth0, parsed("10.9.0.1/24")))
	must(t, netlink.AddrAdd(eth0, parsed("fd09::1/64")))
	wait.For(t, "the IPv6 address has lost its prefix", func() bool {
		all, _ := net.InterfaceAddrs()
		return strings.Contains(fmt.Sprint(all), "fd09::9/128")
	})
	for range 2 {
		if got := source("10.9.0.2") + " " + source("fd09::2"); got != "10.9.0.1 fd09::1" {
			t.Errorf("connections come from %s", got)
		}
		i.Stop()
		<-i.Done()
	}
	if routes, _ := netlink.RouteList(eth0, netlink.FAMILY_V4); len(routes) != 2 {
		t.Errorf("want only the machine's own routes: %v", routes)
	}
}

func TestTheRouterFlagFollowsForwarding(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	entry := &netlink.Neigh{LinkIndex: linkOf(t, neighbour, "eth0").Attrs().Index, IP: net.ParseIP("fd00::9"), State: netlink.NUD_STALE, HardwareAddr: net.HardwareAddr{2, 5: 1}}
	must(t, neighbour.NeighSet(entry))
	started(t, start(renewed, func() {}, both[1]))
	for _, forwarding := range []string{"1", "0"} {
		must(t, os.WriteFile("/proc/sys/net/ipv6/conf/eth0/forwarding", []byte(forwarding), 0))
		wait.For(t, "the flag is "+forwarding, func() bool {
			all, _ := neighbour.NeighList(entry.LinkIndex, netlink.FAMILY_V6)
			return slices.ContainsFunc(all, func(n netlink.Neigh) bool {
				return n.IP.Equal(entry.IP) && (n.Flags&netlink.NTF_ROUTER != 0) == (forwarding == "1")
			})
		})
	}
}

func TestOneLivingNeighbourAmongManyIsEnough(t *testing.T) {
	living, c := netip.MustParseAddr("10.0.0.2"), contacts{}
	c.add(contact{ip: living})
	for c.round = 1; c.round < 200; c.round++ {
		if c.round > 1 && !c.answers() {
			t.Fatalf("silence in round %d", c.round)
		}
		asked := c.toAsk()
		if len(asked) > questionsMax {
			t.Fatalf("asks %v at once", asked)
		}
		if slices.Contains(asked, living) && c.round%3 == 1 { // two of three packets are lost
			c.neighbourAnswered(living)
		}
		for i := range byte(30) {
			c.add(contact{ip: netip.AddrFrom4([4]byte{10, 1, byte(c.round), i}), seenAt: c.round})
		}
	}
}

func TestShortPacketsAreRefused(t *testing.T) {
	four, six := both[0].Address.Addr(), both[1].Address.Addr()
	for _, whole := range [][]byte{callFrame(call, callerID{1}, []netip.Addr{four, six}), arpRequest(everybody, four, four)} {
		for size := range len(whole) + 1 {
			if _, ok := parse(whole[:size:size], linkAddress(1, 0, everybody), 1); ok != (size == len(whole)) {
				t.Errorf("%x: accepted: %v", whole[:size], ok)
			}
		}
	}
	whole := ndpMessage(advertisement, 0, six, targetMAC, everybody)
	for size := range len(whole) + 1 {
		if p, _ := parseNDP(whole[:size:size], six); (p.from == everybody) != (size == len(whole)) {
			t.Errorf("%x: %+v", whole[:size], p)
		}
	}
}
