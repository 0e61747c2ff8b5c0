package compose

// Who listens on which port, and where does Docker send a published one?

import (
	"cmp"
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// listener is a socket that waits for clients.
type listener struct {
	netip.AddrPort
	protocol, inode string
}

// listeners returns those of the network in which a process lives. dir is /proc, or the process's directory there.
func listeners(dir string) (all []listener) {
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		text, _ := os.ReadFile(dir + "/net/" + table)
		all = append(all, parseListeners(table[:3], string(text))...)
	}
	return all
}

// parseListeners reads a table of proc_net(5).
func parseListeners(protocol, table string) (all []listener) {
	waits := map[string]string{"tcp": "0A", "udp": "07"}[protocol]
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 10 || fields[3] != waits {
			continue
		}
		words, portText, _ := strings.Cut(fields[1], ":")
		var raw []byte
		for word := range slices.Chunk([]byte(words), 8) {
			n, _ := strconv.ParseUint(string(word), 16, 32)
			raw = binary.NativeEndian.AppendUint32(raw, uint32(n))
		}
		port, _ := strconv.ParseUint(portText, 16, 16)
		if ip, ok := netip.AddrFromSlice(raw); ok && port > 0 {
			all = append(all, listener{netip.AddrPortFrom(ip.Unmap(), uint16(port)), protocol, fields[9]})
		}
	}
	return all
}

// openPorts returns the sockets on which these processes of one container accept packets from outside.
func openPorts(pids []string) (ports []listener) {
	if len(pids) == 0 {
		return nil
	}
	sockets := slices.DeleteFunc(listeners("/proc/"+pids[0]), func(l listener) bool { return l.Addr().IsLoopback() })
	for _, pid := range pids {
		if len(sockets) == 0 {
			break
		}
		files, _ := os.ReadDir("/proc/" + pid + "/fd")
		for _, file := range files {
			target, _ := os.Readlink("/proc/" + pid + "/fd/" + file.Name())
			if i := slices.IndexFunc(sockets, func(l listener) bool { return target == "socket:["+l.inode+"]" }); i >= 0 {
				ports, sockets = append(ports, sockets[i]), slices.Delete(sockets, i, i+1)
			}
		}
	}
	return ports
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
