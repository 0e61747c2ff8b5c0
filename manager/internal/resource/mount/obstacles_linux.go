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

	"github.com/regent/regent/internal/host/procinfo"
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
	if id := procinfo.MountOf(os.Getpid(), fd); !slices.ContainsFunc(lower, func(l entry) bool { return l.id == id && l.path == e.path }) {
		return nil
	}
	err = e.seenBy.inNamespace(fmt.Sprintf("/proc/%d/fd", os.Getpid()), func() error {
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

// socketsOn returns the inodes of the sockets that are bound to a file on one of the mounts.
// Such a socket keeps the mount busy, even if its file is deleted.
func socketsOn(mounts []entry) map[uint64]bool {
	found, seen := map[uint64]bool{}, map[string]bool{"": true}
	for _, p := range otherProcesses() {
		if ns := procinfo.Namespace(int(p), "net"); !seen[ns] && len(mounts) > 0 {
			seen[ns] = true
			for inode, device := range p.boundSockets() {
				if slices.ContainsFunc(mounts, func(e entry) bool { return e.device == device }) {
					found[uint64(inode)] = true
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
		ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", int(p)))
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

// hasAny reports whether the process has one of these sockets open.
func (p process) hasAny(sockets map[uint64]bool) bool {
	return len(sockets) > 0 && procinfo.HasSocket(int(p), sockets)
}

// obstacle names a use of the disk that belongs to no process, or returns nil.
func (d *disk) obstacle() error {
	loops, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, file := range loops {
		if image := strings.TrimSpace(readText(file)); d.Contains(image) {
			return fmt.Errorf("the loop device /dev/%s uses %s", strings.Split(file, "/")[3], image)
		}
	}
	swaps := procinfo.Swaps()
	if i := slices.IndexFunc(swaps, d.Contains); i >= 0 {
		return errors.New(swaps[i] + " is in use as swap space")
	}
	exports := procinfo.Exports()
	if i := slices.IndexFunc(exports, d.Contains); i >= 0 {
		return errors.New(exports[i] + " is exported with NFS")
	}
	table := allMounts()
	own := d.mountsIn(table)
	slices.SortStableFunc(table, func(a, b entry) int { return cmp.Compare(a.path, b.path) }) // a cover comes before what it hides
	for _, e := range table {
		if !d.has(e) && slices.ContainsFunc(own, func(o entry) bool { return o.id == e.parent }) {
			return fmt.Errorf("%s is mounted on %s", e.source, e.path)
		}
		if !d.has(e) && strings.Contains(e.options, "dir="+d.Path+"/") {
			return fmt.Errorf("the overlay on %s uses it", e.path)
		}
	}
	return nil
}
