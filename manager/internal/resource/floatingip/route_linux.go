package floatingip

// How do answers find the clients? Usually by the route of the machine's own address. While the machine has no
// address in the subnet, the floating address brings the route. It must not harm an own address that comes later:
//
//   - IPv4 would make that address a secondary of the floating one, and delete both together. So the floating address
//     never has a prefix. It is the source of a route of its own, which the kernel removes with it.
//   - IPv6 would share one route between both, with the short life of the floating one. So that loses its prefix then.

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const routeMetric = 1 << 16 // worse than the routes of network managers

func (a *address) bringsRoute() bool {
	return !a.inSubnet && a.Address.Bits() > 0 && !a.Address.IsSingleIP()
}

// add adds or renews the address, and its route.
func (a *address) add(seconds int) error {
	size := a.Address.Addr().BitLen()
	bits := size
	if a.bringsRoute() && a.Address.Addr().Is6() {
		bits = a.Address.Bits()
	}
	if a.bits != 0 && a.bits != bits {
		a.remove() // the kernel can't change a prefix
	}
	a.bits = bits
	err := netlink.AddrReplace(a.link, &netlink.Addr{IPNet: &net.IPNet{IP: a.ip(), Mask: net.CIDRMask(bits, size)}, Flags: unix.IFA_F_NODAD, ValidLft: seconds})
	if err != nil || !a.bringsRoute() || a.Address.Addr().Is6() {
		return err
	}
	subnet := &net.IPNet{IP: a.Address.Masked().Addr().AsSlice(), Mask: net.CIDRMask(a.Address.Bits(), size)}
	err = netlink.RouteAppend(&netlink.Route{
		LinkIndex: a.link.Attrs().Index, Dst: subnet, Src: a.ip(), Scope: netlink.SCOPE_LINK, Priority: routeMetric, Protocol: unix.RTPROT_KERNEL,
	})
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

// routing says which way the answers to a neighbour of the address would take.
type routing int

const (
	routedHere    routing = iota
	routedAsOwner         // the route may have come with the app, so the standbys need none
	routedElsewhere
	notRouted
	routeGone // the machine has an address in the subnet, but not its route
)

// faraway returns an address for which only a default route fits. It is only looked up; the whole table may be huge.
func faraway(six bool) net.IP {
	if six {
		return net.ParseIP("2001:db8:ffff::1")
	}
	return net.ParseIP("203.0.113.1")
}

// gateway follows a default route that depends on the floating address. If somebody removes the address for a moment,
// the kernel deletes that route, and the node puts back only the address.
type gateway struct {
	router netip.Addr
	lost   bool
}

func (g *gateway) follow(a *address) {
	if !a.bringsRoute() || heldFor(a.Address.Addr()) == 0 {
		*g = gateway{}
		return
	}
	// With the interface, a better route on another one hides nothing.
	routes, err := netlink.RouteGetWithOptions(faraway(a.Address.Addr().Is6()), &netlink.RouteGetOptions{OifIndex: a.link.Attrs().Index})
	if len(routes) > 0 && routes[0].Gw != nil {
		*g = gateway{router: addrOf(routes[0].Gw)}
	} else if err == nil || errors.Is(err, unix.ENETUNREACH) {
		g.lost = a.Address.Contains(g.router)
	}
}

// neighbourOf returns an address next to ip that another machine may have. The kernel has a route to its own and to
// broadcast addresses even without the route of their subnet.
func neighbourOf(ip net.IP, all []netlink.Addr) (next net.IP) {
	for _, flip := range []byte{1, 2, 3, 4, 5, 6, 7, 1} {
		next = slices.Clone(ip)
		next[len(next)-1] ^= flip
		isSpecial := func(o netlink.Addr) bool {
			first := o.IP.Mask(o.Mask)
			last := slices.Clone(first)
			for i := range last {
				last[i] |= ^o.Mask[i]
			}
			return next.Equal(o.IP) || next.Equal(first) || next.Equal(last)
		}
		if !slices.ContainsFunc(all, isSpecial) {
			break
		}
	}
	return next
}

// routing takes all addresses of the machine.
func (a *address) routing(all []netlink.Addr) routing {
	index := a.link.Attrs().Index
	isOwn := func(o netlink.Addr) bool {
		return o.LinkIndex == index && !isFloating(o) && o.IP.IsGlobalUnicast() && addrOf(o.IP).Is4() == a.Address.Addr().Is4()
	}
	neighbour := neighbourOf(a.ip(), all)
	beside := slices.IndexFunc(all, func(o netlink.Addr) bool { return isOwn(o) && o.Contains(neighbour) })
	if beside >= 0 && a.link.Attrs().MasterIndex == 0 { // a VRF has its own table, and rules may choose one by the source
		routes, err := netlink.RouteGetWithOptions(neighbour, &netlink.RouteGetOptions{SrcAddr: all[beside].IP})
		if errors.Is(err, unix.ENETUNREACH) || len(routes) > 0 && routes[0].Gw != nil && routes[0].LinkIndex != index {
			return routeGone
		}
	}
	if a.bringsRoute() || slices.ContainsFunc(all, isOwn) {
		return routedHere
	}
	switch routes, err := netlink.RouteGet(neighbour); {
	case errors.Is(err, unix.ENETUNREACH):
		return notRouted
	case len(routes) > 0 && routes[0].Type == unix.RTN_UNICAST && routes[0].LinkIndex != index:
		return routedElsewhere
	case heldFor(a.Address.Addr()) > 0:
		return routedAsOwner
	}
	return routedHere
}
