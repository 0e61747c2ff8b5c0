package procinfo

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// This file finds out who listens on which port. It binds and connects nothing. Without Linux's /proc it finds nothing.

// Listener is a socket that waits for clients.
type Listener struct {
	netip.AddrPort
	Protocol string // tcp or udp
	inode    string
}

// Listeners returns those of the network in which a process lives. dir is /proc, or the process's directory there.
func Listeners(dir string) (all []Listener) {
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		all = append(all, readTable(table[:3], dir+"/net/"+table)...)
	}
	return all
}

// readTable reads a table of proc_net(5).
func readTable(protocol, path string) (all []Listener) {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	waits := map[string]string{"tcp": "0A", "udp": "07"}[protocol]
	const established = "01"
	for lines := bufio.NewScanner(f); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) < 10:
		case protocol == "tcp" && fields[3] == established: // the listeners come first, and a busy server has many connections
			return all
		case fields[3] == waits:
			if local := parseAddress(fields[1]); local.IsValid() && local.Port() > 0 {
				all = append(all, Listener{local, protocol, fields[9]})
			}
		}
	}
	return all
}

func parseAddress(text string) netip.AddrPort {
	words, portText, _ := strings.Cut(text, ":")
	var raw []byte
	for word := range slices.Chunk([]byte(words), 8) {
		n, _ := strconv.ParseUint(string(word), 16, 32)
		raw = binary.NativeEndian.AppendUint32(raw, uint32(n))
	}
	port, _ := strconv.ParseUint(portText, 16, 16)
	ip, _ := netip.AddrFromSlice(raw)
	return netip.AddrPortFrom(ip.Unmap(), uint16(port))
}

// HeldBy returns the listeners that one of these processes has open.
func HeldBy(pids []string, all []Listener) (held []Listener) {
	left := map[string]Listener{}
	for _, l := range all {
		left["socket:["+l.inode+"]"] = l
	}
	for _, pid := range pids {
		if len(left) == 0 {
			break
		}
		files, _ := os.ReadDir("/proc/" + pid + "/fd")
		for _, file := range files {
			target, _ := os.Readlink("/proc/" + pid + "/fd/" + file.Name())
			if l, ok := left[target]; ok {
				held = append(held, l)
				delete(left, target)
			}
		}
	}
	return held
}

// Network returns a text that two processes share if they compete for the same ports.
func Network() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/net")
	return strings.TrimSpace(string(boot)) + " " + namespace
}

// RandomPorts returns the range from which the kernel serves a program that asks for any port. Both are 0 if it does not tell.
func RandomPorts() (first, last uint16) {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	_, _ = fmt.Sscan(string(text), &first, &last)
	return first, last
}
