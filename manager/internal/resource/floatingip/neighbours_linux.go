package floatingip

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

const (
	answerMax = 20 * time.Millisecond // how long another holder may take to answer; every start waits this long
	freeMax   = 2 * time.Second       // an address whose gate was flushed expires in about this time
)

// awaitFree fails if another machine keeps answering for the address.
func (a *address) awaitFree(ctx context.Context) error {
	link := a.link.Attrs()
	// With NTF_USE the kernel asks the network, by ARP or NDP. It demands a hardware address, and ignores it.
	entry := &netlink.Neigh{LinkIndex: link.Index, IP: a.ip(), Flags: netlink.NTF_USE, HardwareAddr: link.HardwareAddr}
	answered := func(n netlink.Neigh) bool { return n.IP.Equal(a.ip()) && n.State == netlink.NUD_REACHABLE }
	defer func() { _ = netlink.NeighDel(entry) }()
	for begun := time.Now(); a.hasNeighbours() && ctx.Err() == nil; time.Sleep(5 * answerMax) {
		_ = netlink.NeighDel(entry) // it may name the last holder
		if err := netlink.NeighSet(entry); err != nil {
			return fmt.Errorf("ask who has the address: %w", err)
		}
		time.Sleep(answerMax)
		all, _ := netlink.NeighList(link.Index, netlink.FAMILY_ALL)
		if i := slices.IndexFunc(all, answered); i < 0 {
			break
		} else if time.Since(begun) > freeMax {
			return fmt.Errorf("the address is in use: %v answers for it on %s. Remove it there, or choose another", all[i].HardwareAddr, link.Name)
		}
	}
	return nil
}

func (a *address) hasNeighbours() bool {
	return len(a.link.Attrs().HardwareAddr) == 6 && a.link.Attrs().RawFlags&unix.IFF_NOARP == 0
}

// announce tells all neighbours where the address is: by gratuitous ARP, or by an unsolicited neighbour advertisement.
func (a *address) announce() error {
	if !a.hasNeighbours() || a.left() <= 0 { // a packet socket bypasses the gate
		return nil
	}
	ip, index, from := a.Address.Addr(), a.link.Attrs().Index, mac(a.link.Attrs().HardwareAddr)
	if ip.Is4() {
		return send(unix.AF_PACKET, unix.SOCK_DGRAM, 0, func(fd int) error {
			return unix.Sendto(fd, arpRequest(from, ip, ip), unix.MSG_DONTWAIT, linkAddress(index, unix.ETH_P_ARP, everybody))
		})
	}
	message := ndpMessage(advertisement, flagOverride|a.routerFlag(), ip, targetMAC, from)
	return send(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6, func(fd int) error {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 255)
		from := unix.PktInfo6(&unix.Inet6Pktinfo{Addr: ip.As16(), Ifindex: uint32(index)})
		return unix.Sendmsg(fd, message, from, &unix.SockaddrInet6{Addr: [16]byte(net.IPv6linklocalallnodes)}, unix.MSG_DONTWAIT)
	})
}

// routerFlag is as in the kernel's own answers. Hosts drop a gateway whose advertisement lacks the flag.
func (a *address) routerFlag() byte {
	forwarding := procinfo.Sysctl("net/ipv6/conf/" + a.link.Attrs().Name + "/forwarding")
	if forwarding == "" || forwarding == "0" {
		return 0
	}
	return flagRouter
}

// send fails only if there is no socket. A packet that is not sent is like one that is lost: the next one follows.
func send(domain, kind, protocol int, write func(fd int) error) error {
	fd, err := unix.Socket(domain, kind|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return fmt.Errorf("open a socket for announcements: %w", err)
	}
	_ = write(fd)
	go func() { _ = unix.Close(fd) }() // closing a packet socket takes milliseconds
	return nil
}
