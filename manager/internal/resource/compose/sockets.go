package compose

// Who listens on which port, and where does Docker send a published one?

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/host/procinfo"
)

// openPorts returns the sockets on which these processes of one container accept packets from outside.
func openPorts(pids []int) []procinfo.Listener {
	if len(pids) == 0 {
		return nil
	}
	open := slices.DeleteFunc(procinfo.Listeners(pids[0]), func(l procinfo.Listener) bool { return l.Addr().IsLoopback() })
	return procinfo.HeldBy(pids, open)
}

// forward is a published port of a running container.
type forward struct {
	Protocol string
	Host     netip.Addr
	Port     uint16
	To       []netip.AddrPort // the container has an address in each of its networks
}

func (c Container) forwards() (all []forward) {
	for inside, bindings := range c.NetworkSettings.Ports {
		number, protocol, _ := strings.Cut(inside, "/")
		target, _ := strconv.ParseUint(number, 10, 16)
		var to []netip.AddrPort
		for _, n := range c.NetworkSettings.Networks {
			for _, text := range []string{n.IPAddress, n.GlobalIPv6Address} {
				if ip, err := netip.ParseAddr(text); err == nil {
					to = append(to, netip.AddrPortFrom(ip, uint16(target)))
				}
			}
		}
		slices.SortFunc(to, netip.AddrPort.Compare)
		for _, b := range bindings {
			host, _ := netip.ParseAddr(b.HostIP)
			port, _ := strconv.ParseUint(b.HostPort, 10, 16)
			all = append(all, forward{protocol, host, uint16(port), to})
		}
	}
	slices.SortFunc(all, func(a, b forward) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol), a.Host.Compare(b.Host))
	})
	return all
}

// takes reports whether a packet to this address of the machine goes to the container.
func (f forward) takes(protocol string, local netip.AddrPort) bool {
	return f.Protocol == protocol && f.Port == local.Port() && (!f.Host.IsValid() || f.Host.IsUnspecified() || f.Host == local.Addr().Unmap())
}

func localAddresses() (all []netip.Addr) {
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, prefix.Addr())
		}
	}
	return all
}
