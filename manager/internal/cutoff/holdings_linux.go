package cutoff

// What does the kernel keep for a frozen app?

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/prometheus/procfs"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

func dirOf(pid int) string { return "/proc/" + strconv.Itoa(pid) }

func holdingsOf(pids []int) holdings {
	h := holdings{sockets: map[uint64]bool{}, containers: oneOfEachNetwork(pids)}
	local := unixSockets(append([]int{os.Getpid()}, h.containers...))
	for _, pid := range pids {
		h.addFiles(dirOf(pid), local)
	}
	return h
}

// addFiles ignores the sockets that programs use for their logs. Another Unix connection may lead to a proxy or a database.
func (h *holdings) addFiles(process string, local map[uint64]procfs.NetUNIXType) {
	files, err := os.ReadDir(process + "/fd")
	h.assumeWorstIf(err)
	for _, file := range files {
		target, err := os.Readlink(process + "/fd/" + file.Name())
		h.assumeWorstIf(err)
		var inode uint64
		if _, err := fmt.Sscanf(target, "socket:[%d]", &inode); err != nil {
			h.matter = h.matter || isLocked(process+"/fdinfo/"+file.Name())
			continue
		}
		kind, isUnix := local[inode]
		isOutput := file.Name() == "1" || file.Name() == "2"
		if !isUnix || kind != syscall.SOCK_DGRAM && !isOutput {
			h.matter = true
			h.sockets[inode] = true
		}
	}
}

// assumeWorstIf is for a node that is not root. It can't look into a program that has capabilities.
func (h *holdings) assumeWorstIf(err error) {
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.matter = true
	}
}

func isLocked(fdinfo string) bool {
	text, _ := os.ReadFile(fdinfo)
	return strings.Contains(string(text), "\nlock:")
}

// unixSockets returns the type of each Unix socket in the networks of these processes, by inode.
func unixSockets(pids []int) map[uint64]procfs.NetUNIXType {
	all := map[uint64]procfs.NetUNIXType{}
	for _, pid := range pids {
		proc, err := procfs.NewFS(dirOf(pid))
		if err != nil {
			continue
		}
		table, err := proc.NetUNIX()
		if err != nil {
			continue
		}
		for _, row := range table.Rows {
			all[row.Inode] = row.Type
		}
	}
	return all
}

// oneOfEachNetwork returns a process for each network namespace but that of the node.
func oneOfEachNetwork(pids []int) (found []int) {
	own, _ := os.Readlink(dirOf(os.Getpid()) + "/ns/net")
	seen := map[string]bool{own: true}
	for _, pid := range pids {
		network, err := os.Readlink(dirOf(pid) + "/ns/net")
		if err == nil && !seen[network] {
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
