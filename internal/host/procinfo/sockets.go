package procinfo

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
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
	inode    uint64
}

// Listeners returns those of the network in which a process lives.
func Listeners(pid int) (all []Listener) {
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		all = append(all, readTable(table[:3], procFile(pid, "net/"+table))...)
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
				inode, _ := strconv.ParseUint(fields[9], 10, 64)
				all = append(all, Listener{local, protocol, inode})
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
func HeldBy(pids []int, all []Listener) (held []Listener) {
	left := map[uint64]Listener{}
	for _, l := range all {
		left[l.inode] = l
	}
	for _, pid := range pids {
		if len(left) == 0 {
			break
		}
		files, _ := OpenFiles(pid)
		for _, file := range files {
			if l, ok := left[file.Socket]; ok && file.Socket != 0 {
				held = append(held, l)
				delete(left, file.Socket)
			}
		}
	}
	return held
}

// OpenFile is one descriptor of a process.
type OpenFile struct {
	FD     int
	Socket uint64 // the inode, or 0 if the file is no socket
}

// OpenFiles returns an error if it could not see all files. A file or a process that has gone is no error.
func OpenFiles(pid int) (all []OpenFile, hidden error) {
	note := func(err error) {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			hidden = err
		}
	}
	descriptors, err := Descriptors(pid)
	note(err)
	for _, fd := range descriptors {
		target, err := os.Readlink(procFile(pid, "fd/"+strconv.Itoa(fd)))
		note(err)
		file := OpenFile{FD: fd}
		_, _ = fmt.Sscanf(target, "socket:[%d]", &file.Socket)
		all = append(all, file)
	}
	return all, hidden
}

// HasSocket reports whether a process has a socket with one of these inodes open.
func HasSocket(pid int, inodes map[uint64]bool) bool {
	files, _ := OpenFiles(pid)
	return slices.ContainsFunc(files, func(f OpenFile) bool { return f.Socket != 0 && inodes[f.Socket] })
}

// UnixSocket is a line of the table unix in proc_net(5).
type UnixSocket struct {
	Inode             uint64
	Listens, Datagram bool
	Path              string // up to its first blank
}

// UnixSockets returns those of the network in which a process lives.
func UnixSockets(pid int) (all []UnixSocket) {
	const acceptsConnections, datagram = "00010000", "0002"
	for line := range strings.Lines(read(procFile(pid, "net/unix"))) {
		f := append(strings.Fields(line), "") // a socket may have no path
		if len(f) < 8 {
			continue
		}
		if inode, err := strconv.ParseUint(f[6], 10, 64); err == nil {
			all = append(all, UnixSocket{inode, f[3] == acceptsConnections, f[4] == datagram, f[7]})
		}
	}
	return all
}

// Network returns a text that two processes share if they compete for the same ports.
func Network() string { return BootID() + " " + Namespace(Self, "net") }

// RandomPorts returns the range from which the kernel serves a program that asks for any port. Both are 0 if it does not tell.
func RandomPorts() (first, last uint16) {
	_, _ = fmt.Sscan(Sysctl("net/ipv4/ip_local_port_range"), &first, &last)
	return first, last
}
