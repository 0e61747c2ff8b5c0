package cutoff

// What does the kernel keep for a frozen app?

import (
	"net"
	"os"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/regent/regent/internal/host/procinfo"
)

func holdingsOf(pids []int) holdings {
	h := holdings{sockets: map[uint64]bool{}, containers: oneOfEachNetwork(pids)}
	local := unixSockets(append([]int{os.Getpid()}, h.containers...))
	for _, pid := range pids {
		h.addFiles(pid, local)
	}
	return h
}

// addFiles ignores the sockets that programs use for their logs. Another Unix connection may lead to a proxy or a database.
func (h *holdings) addFiles(pid int, local map[uint64]procinfo.UnixSocket) {
	files, err := procinfo.OpenFiles(pid)
	if err != nil { // a node that is not root can't look into a program that has capabilities
		h.matter = true
	}
	for _, file := range files {
		if file.Socket == 0 {
			h.matter = h.matter || procinfo.HoldsLock(pid, file.FD)
			continue
		}
		socket, isUnix := local[file.Socket]
		isOutput := file.FD == 1 || file.FD == 2
		if !isUnix || !socket.Datagram && !isOutput {
			h.matter = true
			h.sockets[file.Socket] = true
		}
	}
}

// unixSockets returns the Unix sockets in the networks of these processes, by inode.
func unixSockets(pids []int) map[uint64]procinfo.UnixSocket {
	all := map[uint64]procinfo.UnixSocket{}
	for _, pid := range pids {
		for _, s := range procinfo.UnixSockets(pid) {
			all[s.Inode] = s
		}
	}
	return all
}

// oneOfEachNetwork returns a process for each network namespace but that of the node.
func oneOfEachNetwork(pids []int) (found []int) {
	seen := map[string]bool{"": true, procinfo.Namespace(os.Getpid(), "net"): true}
	for _, pid := range pids {
		if network := procinfo.Namespace(pid, "net"); !seen[network] {
			seen[network] = true
			found = append(found, pid)
		}
	}
	return found
}

func hasOwnAddress(pids []int) bool {
	return slices.ContainsFunc(oneOfEachNetwork(pids), func(pid int) bool {
		return slices.ContainsFunc(linksOf(pid), isOnLAN)
	})
}

func isOnLAN(l netlink.Link) bool {
	inUse := l.Attrs().Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp
	return inUse && slices.Contains([]string{"macvlan", "ipvlan", "vlan", "device"}, l.Type())
}

func linksOf(pid int) []netlink.Link {
	inside, err := enter(pid, syscall.NETLINK_ROUTE)
	if err != nil {
		return nil
	}
	defer inside.Close()
	links, _ := inside.LinkList()
	return links
}

// enter opens the network of a container. That needs root. The connections of a rootless container belong to a helper outside of it.
func enter(pid, family int) (*netlink.Handle, error) {
	network, err := netns.GetFromPid(pid)
	if err != nil {
		return nil, err
	}
	defer func() { _ = network.Close() }()
	return netlink.NewHandleAt(network, family)
}
