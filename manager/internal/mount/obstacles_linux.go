package mount

// What keeps a disk busy, apart from open files?

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// lower returns the mounts below the disk and below its copies, each after its parent. It leaves out a mount that
// covers the disk, and another disk of regent: only its helper may unmount that.
func (d *disk) lower(table []entry) (all []entry) {
	own := d.mountsIn(table)
	var others []volume
	for _, r := range records(anyRecord) {
		others = append(others, r.Volumes...)
	}
	seen := map[int]bool{}
	for _, e := range own {
		seen[e.id] = true
	}
	for i, queue := 0, own; i < len(queue); i++ {
		for _, e := range table {
			if e.parent != queue[i].id || seen[e.id] || i < len(own) && e.path == queue[i].path {
				continue
			}
			if seen[e.id] = true; !slices.ContainsFunc(others, func(v volume) bool { return v.Path == e.path && v.has(e) }) {
				queue, all = append(queue, e), append(all, e)
			}
		}
	}
	return all
}

// detachLower removes each tree of mounts below the disk, unless that tree is covered. The next call gets what this one uncovers.
func (d *disk) detachLower() error {
	lower := d.lower(allMounts())
	for _, e := range lower {
		if err := detach(e, lower); err != nil {
			return fmt.Errorf("%s is mounted on %s: %w", e.source, e.path, err)
		}
	}
	return nil
}

// detach removes the uppermost mount on the path of e, if that is among the lower ones. It goes by a descriptor, because the app
// could replace a part of the path with a link.
func detach(e entry, lower []entry) error {
	fd, err := unix.Open(e.reachablePath(), unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil // it has gone with its parent
	}
	defer func() { _ = unix.Close(fd) }()
	name := strconv.Itoa(fd)
	if id := self().mountIDOf(name); !slices.ContainsFunc(lower, func(l entry) bool { return l.id == id && l.path == e.path }) {
		return nil
	}
	err = e.seenBy.inNamespace(self().file("fd"), func() error {
		// Without this, the unmount of a recursive bind mount of /dev would also remove the real /dev/pts.
		if err := unix.Mount("", name, "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return err
		}
		return unix.Unmount(name, unix.MNT_DETACH)
	})
	if err == nil {
		tell(noted, fmt.Sprintf("removed the mount of %s on %s, which lay below the disk. regent does not bring it back", e.source, e.path))
	}
	return err
}

// socketsOn returns the sockets that are bound to a file on one of the mounts, in the form of their links in /proc.
// Such a socket keeps the mount busy, even if its file is deleted.
func socketsOn(mounts []entry) map[string]bool {
	found, seen := map[string]bool{}, map[string]bool{"": true}
	for _, p := range otherProcesses() {
		if ns, _ := os.Readlink(p.file("ns/net")); !seen[ns] && len(mounts) > 0 {
			seen[ns] = true
			for inode, device := range p.boundSockets() {
				if slices.ContainsFunc(mounts, func(e entry) bool { return e.device == device }) {
					found[fmt.Sprintf("socket:[%d]", inode)] = true
				}
			}
		}
	}
	return found
}

// boundSockets returns the device of each Unix socket that has a file, in the network namespace of the process. See sock_diag(7).
func (p process) boundSockets() map[uint32]uint64 {
	var fd int
	if onSpareThread(func() error {
		ns, err := os.Open(p.file("ns/net"))
		if err != nil {
			return err
		}
		defer func() { _ = ns.Close() }()
		if err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err == nil {
			fd, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
		}
		return err
	}) != nil {
		return nil
	}
	defer func() { _ = unix.Close(fd) }()
	const allStates, showFile, fileAttribute = ^uint32(0), 2, 1
	type request struct {
		unix.NlMsghdr
		Family              uint8
		_                   [3]byte
		States, Inode, Show uint32
		_                   [8]byte
	}
	header := unix.NlMsghdr{Len: uint32(binary.Size(request{})), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST | unix.NLM_F_DUMP}
	order := binary.NativeEndian
	question, _ := binary.Append(nil, order, request{NlMsghdr: header, Family: unix.AF_UNIX, States: allStates, Show: showFile})
	devices, buffer := map[uint32]uint64{}, make([]byte, 32<<10)
	for _, err := unix.Write(fd, question); err == nil; {
		var n int
		if n, _, err = unix.Recvfrom(fd, buffer, unix.MSG_DONTWAIT); err != nil {
			break
		}
		answers, _ := syscall.ParseNetlinkMessage(buffer[:n])
		for _, a := range answers { // 16 bytes about the socket, and then the file as the first attribute
			if b := a.Data; a.Header.Type == unix.SOCK_DIAG_BY_FAMILY && len(b) >= 28 && order.Uint16(b[18:]) == fileAttribute {
				device := order.Uint32(b[24:])
				devices[order.Uint32(b[4:])] = unix.Mkdev(device>>20, device&(1<<20-1))
			}
		}
	}
	return devices
}

// hasAny reports whether one of the descriptors of the process has such a link.
func (p process) hasAny(links map[string]bool) bool {
	if len(links) == 0 {
		return false
	}
	descriptors, _ := os.ReadDir(p.file("fd"))
	return slices.ContainsFunc(descriptors, func(fd os.DirEntry) bool {
		link, _ := os.Readlink(p.file("fd/" + fd.Name()))
		return links[link]
	})
}

// obstacle names a use of the disk that belongs to no process, or returns nil.
func (d *disk) obstacle() error {
	loops, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, file := range loops {
		if image := strings.TrimSpace(readText(file)); d.Contains(image) {
			return fmt.Errorf("the loop device /dev/%s uses %s", strings.Split(file, "/")[3], image)
		}
	}
	for _, list := range []struct{ file, use string }{{"/proc/swaps", " is in use as swap space"}, {"/proc/fs/nfs/exports", " is exported with NFS"}} {
		for line := range strings.Lines(readText(list.file)) {
			if words := strings.Fields(line); len(words) > 0 && d.Contains(unescape(words[0])) {
				return errors.New(unescape(words[0]) + list.use)
			}
		}
	}
	table := allMounts()
	own := d.mountsIn(table)
	slices.SortStableFunc(table, func(a, b entry) int { return cmp.Compare(a.path, b.path) }) // a cover comes before what it hides
	for _, e := range table {
		if !d.has(e) && slices.ContainsFunc(own, func(o entry) bool { return o.id == e.parent }) {
			return fmt.Errorf("%s is mounted on %s", e.source, e.path)
		}
		if !d.has(e) && strings.Contains(unescape(e.options), "dir="+d.Path+"/") {
			return fmt.Errorf("the overlay on %s uses it", e.path)
		}
	}
	return nil
}
