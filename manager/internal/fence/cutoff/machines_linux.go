package cutoff

// Which other machines could still reach a frozen app? The app's own peers are not enough: a balancer connects only now and
// then, a UDP client leaves no trace, and a proxy on this machine has peers of its own. So every machine that this one knows counts.
//
// The kernel's lists may be incomplete while they change. Such errors are ignored, because the question is repeated.

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/regent/regent/policy/fence/harm"
)

const (
	sampleMax   = 8 // machines of each kind in one question
	discardPort = 9 // for a machine without a known port; see answersConnect
)

// askMachines asks even the peers that have just sent something, because their packets would hide a short pause.
func askMachines(ctx context.Context, apps []*frozenApp, insist bool) harm.Answer {
	inner := findInnerBridges()
	p := findPeers(apps)
	var asked []netip.AddrPort
	for _, kind := range [][]netip.AddrPort{p.talking, p.ofApps, p.ofOthers, gateways(), neighbours()} {
		asked = append(asked, inner.sample(kind)...)
	}
	slices.SortFunc(asked, netip.AddrPort.Compare)
	var pingedAgain []netip.AddrPort
	if insist {
		pingedAgain = inner.sample(p.talking)
	}
	if anyAnswers(ctx, slices.Compact(asked), pingedAgain) {
		return harm.Replied
	}
	p = findPeers(apps) // the question has taken a while
	if len(inner.sample(p.talking)) > 0 {
		return harm.Overheard
	}
	return harm.Silent
}

// peers are the other ends of this machine's TCP connections.
type peers struct {
	ofApps, ofOthers []netip.AddrPort
	talking          []netip.AddrPort // they have just sent something
}

// tcpSockets returns those of the machine, and those of the apps' containers.
func tcpSockets(apps []*frozenApp) []*netlink.InetDiagTCPInfoResp {
	all := tcpSocketsIn(new(netlink.Handle))
	for _, app := range apps {
		for _, pid := range app.containers {
			if inside, err := enter(pid, syscall.NETLINK_INET_DIAG); err == nil {
				all = append(all, tcpSocketsIn(inside)...)
				inside.Close()
			}
		}
	}
	return all
}

func tcpSocketsIn(network *netlink.Handle) []*netlink.InetDiagTCPInfoResp {
	v4, _ := network.SocketDiagTCPInfo(syscall.AF_INET)
	v6, _ := network.SocketDiagTCPInfo(syscall.AF_INET6)
	return append(v4, v6...)
}

func findPeers(apps []*frozenApp) (p peers) {
	var frozenFor time.Duration
	for _, app := range apps {
		frozenFor = max(frozenFor, time.Since(app.since))
	}
	for _, found := range tcpSockets(apps) {
		s := found.InetDiagMsg
		if s.State != netlink.TCP_ESTABLISHED && s.State != netlink.TCP_CLOSE_WAIT {
			continue
		}
		peer := endpoint(s.ID.Destination, s.ID.DestinationPort, int(s.ID.Interface))
		switch {
		case found.TCPInfo != nil && isTalking(found.TCPInfo, harm.FreshAfter(frozenFor)):
			p.talking = append(p.talking, peer)
		case slices.ContainsFunc(apps, func(app *frozenApp) bool { return app.sockets[uint64(s.INode)] }):
			p.ofApps = append(p.ofApps, peer)
		default:
			p.ofOthers = append(p.ofOthers, peer)
		}
	}
	return p
}

// isTalking needs new data, or an acknowledgement of new data or of the handshake. A repeated packet does not count:
// its sender does not hear this machine, so it would not notice a kill either.
func isTalking(c *netlink.TCPInfo, within time.Duration) bool {
	fresh := uint32(within.Milliseconds())
	acknowledged := c.Last_data_sent < fresh && c.Last_ack_recv < fresh && c.Unacked == 0
	return acknowledged || c.Last_data_recv < fresh
}

func gateways() (all []netip.AddrPort) {
	routes, _ := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{}, netlink.RT_FILTER_DST) // the default routes
	for _, r := range routes {
		all = append(all, endpoint(r.Gw, discardPort, r.LinkIndex))
	}
	return all
}

func neighbours() (all []netip.AddrPort) {
	entries, _ := netlink.NeighList(0, netlink.FAMILY_ALL)
	for _, n := range entries {
		all = append(all, endpoint(n.IP, discardPort, n.LinkIndex))
	}
	return all
}

// endpoint gives a link-local IPv6 address the index of its link as the zone.
func endpoint(ip net.IP, port uint16, link int) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(ip)
	addr = addr.Unmap()
	if addr.IsLinkLocalUnicast() && link != 0 {
		addr = addr.WithZone(strconv.Itoa(link))
	}
	return netip.AddrPortFrom(addr, port)
}

// innerBridges has the indexes of the bridges that lead only to this machine's containers and guests. These answer in any pause.
type innerBridges map[int]bool

func findInnerBridges() innerBridges {
	inner := innerBridges{}
	links, _ := netlink.LinkList()
	for _, l := range links {
		inner[l.Attrs().Index] = l.Type() == "bridge"
	}
	for _, l := range links {
		// The name counts, because the uplink has the type veth too if this machine is a container.
		toGuest := strings.HasPrefix(l.Attrs().Name, "veth") || l.Type() == "tuntap"
		if !toGuest {
			delete(inner, l.Attrs().MasterIndex)
		}
	}
	return inner
}

// sample picks a few endpoints at random, each on a different machine. It leaves out this machine.
func (inner innerBridges) sample(all []netip.AddrPort) (picked []netip.AddrPort) {
	seen := map[netip.Addr]bool{}
	for _, i := range rand.Perm(len(all)) {
		addr := all[i].Addr()
		if !seen[addr] && len(picked) < sampleMax && inner.isElsewhere(addr) {
			picked = append(picked, all[i])
		}
		seen[addr] = true
	}
	return picked
}

// isElsewhere is false for a link-local IPv4 address, which a cloud's hypervisor answers.
func (inner innerBridges) isElsewhere(addr netip.Addr) bool {
	link, _ := strconv.Atoi(addr.Zone())
	if link == 0 && !addr.IsGlobalUnicast() {
		return false
	}
	routes, _ := netlink.RouteGetWithOptions(addr.AsSlice(), &netlink.RouteGetOptions{OifIndex: link})
	return len(routes) > 0 && routes[0].Type == syscall.RTN_UNICAST && !inner[routes[0].LinkIndex]
}
