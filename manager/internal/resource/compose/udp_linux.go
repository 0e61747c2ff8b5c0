package compose

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// staleFlows matches the UDP clients of a published port whose packets the kernel does not send to the container.
// The kernel chooses the way at a client's first packet. A floating address arrives before Docker's rule, so a client that keeps
// sending would stay with docker-proxy, which answers from the machine's own address.
type staleFlows struct {
	forwards []forward
	local    []netip.Addr
}

func (s staleFlows) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	asked, _ := netip.AddrFromSlice(flow.Forward.DstIP)
	answers, _ := netip.AddrFromSlice(flow.Reverse.SrcIP)
	return flow.Forward.Protocol == unix.IPPROTO_UDP && slices.Contains(s.local, asked.Unmap()) && slices.ContainsFunc(s.forwards, func(f forward) bool {
		return f.takes("udp", netip.AddrPortFrom(asked, flow.Forward.DstPort)) && !slices.Contains(f.To, netip.AddrPortFrom(answers.Unmap(), flow.Reverse.SrcPort))
	})
}

// redirectUDP makes the kernel choose again for such clients.
func redirectUDP(c Container) (err error) {
	stale := staleFlows{forwards: slices.DeleteFunc(c.forwards(), func(f forward) bool { return f.Protocol != "udp" })}
	if len(stale.forwards) == 0 {
		return nil
	}
	stale.local = localAddresses()
	for _, family := range []netlink.InetFamily{unix.AF_INET, unix.AF_INET6} {
		if _, failure := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, stale); err == nil {
			err = failure
		}
	}
	return err
}
