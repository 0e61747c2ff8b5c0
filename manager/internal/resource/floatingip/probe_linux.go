package floatingip

// Does the network on an interface answer? In each round the node calls the other nodes there. If none of them
// answers, it asks neighbours by ARP or NDP. Calls name neighbours, so a standby knows the clients of the owner.

import (
	"context"
	"crypto/rand"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// probe watches one interface.
type probe struct {
	contacts
	routers         routers
	id              callerID
	calls, arp, ndp *socket
	close           func()
	calledBackAt    int // the round of the last call out of turn

	link     netlink.Link
	own      []netip.Prefix // the machine's addresses on the interface
	floating []netip.Addr   // those that belong on the interface, held or not
	local    []mac          // all interfaces of this machine; one may answer for another

	uplinks map[int]bool // of a bridge: the ports that lead to other machines
	ports   map[mac]int  // of a bridge; see portOf
	rivals  map[netip.Addr]rival
}

// rival is another machine that has used an address while this node held it.
type rival struct {
	mac    mac
	seenAt int
}

func openProbe(ctx context.Context, index int, packets chan<- packet) (_ *probe, err error) {
	p := &probe{uplinks: map[int]bool{}, rivals: map[netip.Addr]rival{}}
	_, _ = rand.Read(p.id[:])
	if p.calls, err = openFrames(index, callType); err != nil {
		return nil, err
	}
	if p.arp, err = openFrames(index, unix.ETH_P_ARP); err != nil {
		p.calls.close()
		return nil, err
	}
	p.ndp, _ = openNDP(index) // the kernel may lack IPv6
	ctx, p.close = context.WithCancel(ctx)
	for _, s := range []*socket{p.calls, p.arp, p.ndp} {
		go s.receive(ctx, index, packets)
	}
	return p, nil
}

func (p *probe) index() int { return p.link.Attrs().Index }
func (p *probe) mac() mac   { return mac(p.link.Attrs().HardwareAddr) }

func addrOf(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap()
}

// nextRound sends the questions of one round. It takes all addresses of the machine.
func (p *probe) nextRound(all []netlink.Addr) {
	p.round++
	p.own, p.ports = nil, nil
	for _, a := range all {
		if bits, _ := a.Mask.Size(); a.LinkIndex == p.index() && !isFloating(a) {
			p.own = append(p.own, netip.PrefixFrom(addrOf(a.IP), bits))
		}
	}
	if p.round%refreshEvery == 1 || p.round == p.answerAt+2 {
		p.readLinks()
		p.readNeighbours()
	}
	asked := p.routers.toAsk(p.round)
	if p.needsNeighbours() {
		asked = append(asked, p.toAsk()...)
	}
	for i, ip := range asked {
		if !slices.Contains(asked[:i], ip) {
			p.ask(ip, p.senderFor(ip))
		}
	}
	if turn := (p.round - 1) % p.turns(); turn < len(p.floating) {
		if ip := p.floating[turn]; heldFor(ip) > 0 {
			p.ask(ip, netip.IPv4Unspecified()) // a second holder answers this, but no proxy does
		} else if !p.answers() {
			p.ask(ip, p.senderFor(ip)) // if a switch drops calls, the others learn of this machine in this way
		}
	}
	p.call()
}

// turns returns after how many rounds the node asks for a floating address again.
func (p *probe) turns() int { return max(len(p.floating), 4) }

func (p *probe) call() {
	told := p.worthTelling()
	if len(p.own) > 0 { // the kernel answers for it even while this node is busy
		told = append(told, p.own[0].Addr())
	}
	p.calls.send(callFrame(call, p.id, told), linkAddress(p.index(), callType, everybody))
}

// ask uses the sender only for IPv4.
func (p *probe) ask(ip, sender netip.Addr) {
	if ip.Is4() {
		p.arp.send(arpRequest(p.mac(), sender, ip), linkAddress(p.index(), unix.ETH_P_ARP, everybody))
	} else {
		p.ndp.send(ndpMessage(solicitation, 0, ip, sourceMAC, p.mac()), &unix.SockaddrInet6{Addr: solicitedNode(ip), ZoneId: uint32(p.index())})
	}
}

// senderFor never returns 0.0.0.0: a neighbour that boots would take that for a conflict about its address.
func (p *probe) senderFor(ip netip.Addr) netip.Addr {
	if i := slices.IndexFunc(p.own, func(own netip.Prefix) bool { return own.Contains(ip) }); i >= 0 {
		return p.own[i].Addr()
	}
	if i := slices.IndexFunc(p.floating, func(f netip.Addr) bool { return f.Is4() && heldFor(f) > 0 }); i >= 0 {
		return p.floating[i]
	}
	return netip.AddrFrom4([4]byte{169, 254, 255, p.id[0] % 255}) // reserved, so no host chooses it
}

// isOther leaves floating addresses out. A standby would pass by the owner's answer, while the owner hears nobody.
func (p *probe) isOther(ip netip.Addr) bool {
	return (ip.IsGlobalUnicast() || ip.Is6() && ip.IsLinkLocalUnicast()) && !slices.Contains(p.floating, ip) &&
		!slices.ContainsFunc(p.own, func(own netip.Prefix) bool { return own.Addr() == ip })
}

func (p *probe) meet(n contact) {
	if p.isOther(n.ip) {
		p.add(n)
	}
}

// meetRouter expects no answer from an IPv4 router outside the machine's subnets, which may ignore the sender.
func (p *probe) meetRouter(ip netip.Addr) {
	p.meet(contact{ip: ip, router: true})
	if p.isOther(ip) && (ip.Is6() || slices.ContainsFunc(p.own, func(own netip.Prefix) bool { return own.Contains(ip) })) {
		p.routers.set(ip)
	}
}

// readNeighbours takes the default routers and the neighbours that the kernel knows.
func (p *probe) readNeighbours() {
	for _, six := range []bool{false, true} {
		if routes, _ := netlink.RouteGet(faraway(six)); len(routes) > 0 && routes[0].LinkIndex == p.index() {
			p.meetRouter(addrOf(routes[0].Gw))
		}
	}
	all, _ := netlink.NeighList(p.index(), netlink.FAMILY_ALL)
	for _, n := range all {
		if n.State&netlink.NUD_REACHABLE != 0 {
			p.meet(contact{ip: addrOf(n.IP), seenAt: p.round})
		} else if n.State&(netlink.NUD_STALE|netlink.NUD_DELAY|netlink.NUD_PROBE|netlink.NUD_PERMANENT) != 0 {
			p.meet(contact{ip: addrOf(n.IP)})
		}
	}
}

func (p *probe) readLinks() {
	links, _ := netlink.LinkList()
	p.local = []mac{p.mac()}
	for _, l := range links {
		if len(l.Attrs().HardwareAddr) == len(mac{}) {
			p.local = append(p.local, mac(l.Attrs().HardwareAddr))
		}
		if l.Attrs().MasterIndex == p.index() && slices.Contains([]string{"device", "bond", "vlan", "team"}, l.Type()) {
			p.uplinks[l.Attrs().Index] = true
		}
	}
}

// portOf returns the port of a bridge behind which a neighbour is, or 0.
func (p *probe) portOf(neighbour mac) int {
	if _, known := p.ports[neighbour]; !known && p.link.Type() == "bridge" {
		p.ports = map[mac]int{neighbour: 0}
		all, _ := netlink.NeighList(0, unix.AF_BRIDGE)
		for _, n := range all {
			if n.MasterIndex == p.index() && len(n.HardwareAddr) == len(mac{}) {
				p.ports[mac(n.HardwareAddr)] = n.LinkIndex
			}
		}
	}
	return p.ports[neighbour]
}

// isGuest recognises the containers and virtual machines on a bridge. They answer even if the machine's cable is cut.
func (p *probe) isGuest(neighbour mac) bool {
	port := p.portOf(neighbour)
	return port != 0 && len(p.uplinks) > 0 && !p.uplinks[port]
}

func (p *probe) hear(in packet) {
	if in.kind == answer && p.routers.awaits(in.ip) {
		p.routers.heard(p.isGuest(in.from))
	}
	switch {
	case in.from == p.mac() || slices.Contains(p.local, in.from):
	case in.kind == call && in.caller != p.id:
		p.calls.send(callFrame(echo, in.caller, nil), linkAddress(p.index(), callType, in.from))
		for _, ip := range in.neighbours {
			p.meet(contact{ip: ip})
		}
		p.hadNode = p.hadNode || p.answers() // an ipvlan gets calls, but no echoes

		if !p.answers() && p.calledBackAt < p.round { // so both nodes notice at the same moment that they are connected
			p.calledBackAt = p.round
			p.call()
		}
	case in.kind == echo && in.caller == p.id:
		if p.nodeAt < p.round && (!p.hadNode || p.needsNeighbours()) && p.portOf(in.from) != 0 {
			p.uplinks[p.portOf(in.from)] = true
		}
		p.nodeAnswered()
	case slices.Contains(p.floating, in.ip):
		if in.from != (mac{}) && heldFor(in.ip) > roundEvery { // packets of the last owner may have been on their way
			p.rivals[in.ip] = rival{in.from, p.round}
		}
	case in.kind == answer && p.awaits(in.ip) && !p.isGuest(in.from):
		p.neighbourAnswered(in.ip)
	default:
		p.meet(contact{ip: in.ip, seenAt: p.round})
	}
}

// rivalFor returns a second holder of the address, until that has missed two questions.
func (p *probe) rivalFor(ip netip.Addr) (mac, bool) {
	r, ok := p.rivals[ip]
	return r.mac, ok && p.round-r.seenAt <= 2*p.turns() && heldFor(ip) > 0
}
