package mount

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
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

func (p process) root() string { return fmt.Sprintf("/proc/%d/root", int(p)) }

func (p process) String() string {
	return fmt.Sprintf("%s (process %d)", procinfo.Name(int(p)), int(p))
}

func (p process) namespace() string { return procinfo.Namespace(int(p), "mnt") }

func (p process) mounts() (all []entry) {
	for _, m := range procinfo.Mounts(int(p)) {
		all = append(all, entry{p, m.ID, m.Parent, parseDevice(m.Device), m.Path, m.Source, m.Options})
	}
	return all
}

func otherProcesses() (all []process) {
	pids, _ := procinfo.All()
	for _, pid := range pids {
		if process(pid) != self() {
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
func (e entry) reachablePath() string { return e.seenBy.root() + e.path }

// unmount is never lazy, and leaves a mount alone that covers this one.
func (e entry) unmount() error {
	if mountIDOfPath(e.reachablePath()) != e.id {
		return fmt.Errorf("another mount covers %s", e.path)
	}
	if e.seenBy == self() {
		return unix.Unmount(e.path, unix.UMOUNT_NOFOLLOW)
	}
	if err := e.seenBy.inNamespace(e.seenBy.root(), func() error { return unix.Unmount("."+e.path, unix.UMOUNT_NOFOLLOW) }); err != nil {
		return fmt.Errorf("%v has a copy of the mount: %w", e.seenBy, err)
	}
	return nil
}

// inNamespace calls f in the mount namespace of the process, and in a directory that is named from outside.
func (p process) inNamespace(directory string, f func() error) error {
	ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/mnt", int(p)))
	if err != nil {
		return err
	}
	defer func() { _ = ns.Close() }()
	dir, err := os.Open(directory)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	return onSpareThread(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := dir.Chdir(); err != nil {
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
	return procinfo.MountOf(os.Getpid(), fd)
}

// uses reports whether the process has its directory, an open file or a mapped file on one of the mounts.
func (p process) uses(mounts []entry) bool {
	ids := map[int]bool{mountIDOfPath(fmt.Sprintf("/proc/%d/cwd", int(p))): true, mountIDOfPath(p.root()): true}
	descriptors, _ := procinfo.Descriptors(int(p))
	for _, fd := range descriptors {
		ids[procinfo.MountOf(int(p), fd)] = true
	}
	delete(ids, -1)
	devices := map[uint64]bool{}
	for _, m := range procinfo.Mappings(int(p)) {
		devices[m.Device] = true
	}
	for _, e := range mounts {
		if ids[e.id] || e.device != 0 && devices[e.device] {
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

func readText(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}
