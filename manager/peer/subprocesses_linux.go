package peer

// What about the processes that a function starts? The node does not know which function a process belongs to, so it
// treats all subprocesses of the program alike.
//
//   - They stand still with the program, and die with it if the node kills it then.
//   - When the program ends while a function runs, the node kills those that have begun meanwhile. It knows them from a look
//     in each second, by the trail, which is a socket that they inherit, and by the mark (see mark_linux.go).
//     Each way alone would miss some: many programs close their files, and a login resets the mark.
//   - The node reports the end of the function only when they are gone. Otherwise the lease runs out.
//   - If the node dies first, the kernel kills those that the node has seen, and the sweeper those with the trail or the mark.
//     Both are needed, because the sweeper may die with the node. See tether_linux.go and sweeper_linux.go.

import (
	"context"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/local/samehost"
)

// newTrail returns the program's end, its inode, and the node's end.
func newTrail() (_ *os.File, inode uint64, nodesEnd *os.File, _ error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, 0, nil, err
	}
	var stat unix.Stat_t
	_ = unix.Fstat(fds[0], &stat) // can't fail on an open socket
	return os.NewFile(uintptr(fds[0]), "trail"), stat.Ino, os.NewFile(uintptr(fds[1]), "trail"), nil
}

// passOn makes the later subprocesses of the program inherit the trail.
func passOn(trail *os.File) {
	_, _ = unix.FcntlInt(trail.Fd(), unix.F_SETFD, 0) // can't fail on an open pipe
}

// subprocesses have got SIGSTOP. Nobody reaps them meanwhile, so their IDs stay theirs.
type subprocesses []int

// stopSubprocesses needs a program that is held.
func stopSubprocesses(f *family) (stopped subprocesses) {
	f.followTrail()
	f.marked.forgetStrangers()
	for complete := false; !complete; {
		complete = true
		f.followMark()
		for _, pid := range append(f.pids(), procinfo.Descendants(f.program, math.MaxInt)[1:]...) {
			if !isNode(pid) && !slices.Contains(stopped, pid) && unix.Kill(pid, unix.SIGSTOP) == nil {
				stopped = append(stopped, pid)
				complete = false
			}
		}
	}
	return stopped
}

func (s subprocesses) signal(signal unix.Signal) {
	for _, pid := range s {
		_ = unix.Kill(pid, signal) // fails if somebody has killed it
	}
}

// isNode also knows the sweeper, and the nodes of the program's other clusters.
func isNode(pid int) bool {
	name := procinfo.Name(pid)
	if name == "exe" { // it still starts. The command line of any other process may wait for a disk
		name = strings.TrimSuffix(procinfo.CommandLine(pid), "\x00")
	}
	return pid == os.Getpid() || strings.EqualFold(name, childName) || strings.EqualFold(name, sweeperName)
}

// family has the subprocesses that the present functions may have started. Older ones, and their children, are none of them.
type family struct {
	program    int
	isDying    bool   // the leash has killed the program. It may have the trail for long, as on a disk that hangs
	isReplaced bool   // the program has called exec, and so is an older process like any other
	trail      uint64 // the inode
	marked     marked
	since      uint64 // in the unit of Process.StartTime
	seen       []samehost.Process
}

func (f *family) begin() {
	const ticksPerSecond = 100
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // without a time, no process is older
	f.since = uint64(now.Nano() / (1e9 / ticksPerSecond))
	f.seen = nil
	f.marked.forgetStrangers()
}

// note adds those of the processes that are not older, with their descendants. It keeps those that have lost their parents.
func (f *family) note(pids []int) {
	f.seen = slices.DeleteFunc(f.seen, func(p samehost.Process) bool { return !lives(p) })
	for _, top := range slices.Concat(slices.DeleteFunc(pids, f.isOlder), f.pids()) {
		for _, pid := range procinfo.Descendants(top, math.MaxInt) {
			if p, err := samehost.Find(pid); err == nil && !p.Gone() && !isNode(pid) && !slices.Contains(f.pids(), pid) {
				f.seen = append(f.seen, p)
			}
		}
	}
}

// followTrail notes the processes that have the trail. It reports whether an older one is among them.
func (f *family) followTrail() (hasOlder bool) {
	all, _ := procinfo.All()
	holders := slices.DeleteFunc(all, func(pid int) bool { return !f.hasTrail(pid) })
	var spared []int
	for _, pid := range holders {
		if f.isOlder(pid) {
			spared = append(spared, procinfo.Descendants(pid, math.MaxInt)...)
		}
	}
	f.note(slices.DeleteFunc(holders, func(pid int) bool { return slices.Contains(spared, pid) }))
	return len(spared) > 0
}

func (f *family) hasTrail(pid int) bool {
	return !(f.isDying && pid == f.program) && procinfo.HasSocket(pid, map[uint64]bool{f.trail: true})
}

// followMark notes the processes that have the mark.
func (f *family) followMark() {
	known := f.pids()
	f.note(slices.DeleteFunc(f.marked.search(), func(pid int) bool {
		return pid == f.program || slices.Contains(known, pid) || f.comesFromOlder(pid)
	}))
}

// comesFromOlder reports whether a process with the mark is older, or has such an ancestor. The program is none while it is itself.
func (f *family) comesFromOlder(pid int) bool {
	for pid != f.program && f.marked.has(pid) {
		if f.isOlder(pid) {
			return true
		}
		stat, _ := procinfo.StatOf(pid) // one that has ended has no parent
		pid = stat.Parent
	}
	return pid == f.program && f.isReplaced
}

func (f *family) isOlder(pid int) bool {
	p, err := samehost.Find(pid)
	return err == nil && p.StartTime < f.since
}

func (f *family) pids() (all subprocesses) {
	for _, p := range f.seen {
		all = append(all, p.PID)
	}
	return all
}

func lives(p samehost.Process) bool {
	now, err := samehost.Find(p.PID)
	return err == nil && now.StartTime == p.StartTime && !now.Gone()
}

// end follows the end of the program. It returns when the subprocesses are gone, which is never if one has another user.
func (f *family) end(trail io.Reader) {
	closed := async.Go(func() { _, _ = io.Copy(io.Discard, trail) })
	f.marked.forgetStrangers()
	var children []int
	if f.isReplaced = f.hasTrail(f.program); f.isReplaced {
		children = procinfo.Children(f.program) // the new program has only just begun, so they are of the old one
	}
	f.note(children)
	f.pids().signal(unix.SIGKILL) // first, because a search of many processes takes time
	for {
		isExplained := async.ReceiveWithin(context.Background(), closed, 10*time.Millisecond) || f.followTrail()
		f.followMark()
		f.followMark() // a daemon may have forked and ended during the first search
		if isExplained && len(f.seen) == 0 {
			return
		}
		f.pids().signal(unix.SIGKILL)
		time.Sleep(10 * time.Millisecond)
	}
}
