package mount

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// entry is one mount, as one process sees it.
type entry struct {
	seenBy       process
	id, parent   int
	device       uint64
	path, source string
	options      string // of the file system
}

// process is a process ID.
type process int

func self() process { return process(os.Getpid()) }

func (p process) file(name string) string { return fmt.Sprintf("/proc/%d/%s", int(p), name) }

func (p process) String() string {
	return fmt.Sprintf("%s (process %d)", strings.TrimSpace(readText(p.file("comm"))), int(p))
}

func (p process) namespace() string {
	name, _ := os.Readlink(p.file("ns/mnt"))
	return name
}

func (p process) mounts() (all []entry) {
	for line := range strings.Lines(readText(p.file("mountinfo"))) {
		head, tail, _ := strings.Cut(line, " - ")
		if h, t := strings.Split(head, " "), strings.Split(tail, " "); len(h) > 4 && len(t) > 2 {
			id, _ := strconv.Atoi(h[0])
			parent, _ := strconv.Atoi(h[1])
			all = append(all, entry{p, id, parent, parseDevice(h[2]), unescape(h[4]), unescape(t[1]), strings.TrimSpace(t[2])})
		}
	}
	return all
}

func otherProcesses() (all []process) {
	files, _ := os.ReadDir("/proc")
	for _, f := range files {
		if pid, err := strconv.Atoi(f.Name()); err == nil && process(pid) != self() {
			all = append(all, process(pid))
		}
	}
	return all
}

// allMounts returns the mounts of this process, and then those of the other mount namespaces.
func allMounts() []entry {
	all, seen := self().mounts(), map[string]bool{"": true, self().namespace(): true}
	for _, p := range otherProcesses() {
		if ns := p.namespace(); !seen[ns] {
			all, seen[ns] = append(all, p.mounts()...), true
		}
	}
	return all
}

// reachablePath leads to the mount point from any namespace.
func (e entry) reachablePath() string { return e.seenBy.file("root") + e.path }

// unmount is never lazy, and leaves a mount alone that covers this one.
func (e entry) unmount() error {
	if mountIDOfPath(e.reachablePath()) != e.id {
		return fmt.Errorf("another mount covers %s", e.path)
	}
	if e.seenBy == self() {
		return unix.Unmount(e.path, unix.UMOUNT_NOFOLLOW)
	}
	if err := e.seenBy.inNamespace(e.seenBy.file("root"), func() error { return unix.Unmount("."+e.path, unix.UMOUNT_NOFOLLOW) }); err != nil {
		return fmt.Errorf("%v has a copy of the mount: %w", e.seenBy, err)
	}
	return nil
}

// inNamespace calls f in the mount namespace of the process, and in a directory that is named from outside.
func (p process) inNamespace(directory string, f func() error) error {
	ns, nsErr := os.Open(p.file("ns/mnt"))
	dir, dirErr := os.Open(directory)
	defer func() { _, _ = ns.Close(), dir.Close() }()
	return onSpareThread(func() error {
		if err := cmp.Or(nsErr, dirErr, unix.Unshare(unix.CLONE_FS)); err != nil {
			return err
		}
		if err := cmp.Or(unix.Setns(int(ns.Fd()), unix.CLONE_NEWNS), dir.Chdir()); err != nil {
			return err
		}
		return f()
	})
}

// onSpareThread calls f on a thread that ends afterwards.
func onSpareThread(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() { // the first thread never ends
			defer runtime.UnlockOSThread()
			result <- onSpareThread(f)
		} else {
			result <- f()
		}
	}()
	return <-result
}

// mountIDOfPath returns -1 after an error. It avoids stat(2), which fails after a shutdown, and hangs with a lost NFS server.
func mountIDOfPath(path string) int {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1
	}
	defer func() { _ = unix.Close(fd) }()
	return self().mountIDOf(strconv.Itoa(fd))
}

func (p process) mountIDOf(descriptor string) int {
	id := -1
	_, rest, _ := strings.Cut(readText(p.file("fdinfo/"+descriptor)), "mnt_id:")
	_, _ = fmt.Sscan(rest, &id)
	return id
}

// uses reports whether the process has its directory, an open file or a mapped file on one of the mounts.
func (p process) uses(mounts []entry) bool {
	ids := map[int]bool{mountIDOfPath(p.file("cwd")): true, mountIDOfPath(p.file("root")): true}
	descriptors, _ := os.ReadDir(p.file("fdinfo"))
	for _, fd := range descriptors {
		ids[p.mountIDOf(fd.Name())] = true
	}
	delete(ids, -1)
	devices := map[string]bool{}
	for line := range strings.Lines(readText(p.file("maps"))) {
		if words := strings.SplitN(line, " ", 5); len(words) == 5 {
			devices[words[3]] = true
		}
	}
	for _, e := range mounts {
		if ids[e.id] || e.device != 0 && devices[fmt.Sprintf("%02x:%02x", unix.Major(e.device), unix.Minor(e.device))] {
			return true
		}
	}
	return false
}

func parseDevice(text string) uint64 {
	var major, minor uint32
	_, _ = fmt.Sscanf(text, "%d:%d", &major, &minor)
	return unix.Mkdev(major, minor)
}

var octal = regexp.MustCompile(`\\[0-3][0-7][0-7]`)

// unescape decodes a field of mountinfo or fstab.
func unescape(field string) string {
	return octal.ReplaceAllStringFunc(field, func(code string) string {
		n, _ := strconv.ParseUint(code[1:], 8, 8)
		return string([]byte{byte(n)})
	})
}

func readText(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}
