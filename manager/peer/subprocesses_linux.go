package peer

// What about the processes that a function starts? The node does not know which function a process belongs to, so it
// treats all subprocesses of the program alike.
//
//   - They stand still with the program, and die with it if the node kills it then.
//   - When the program ends while a function runs, the node kills those that have begun meanwhile. It knows them from a look
//     in each second, and by the trail: a socket that they inherit. Either way alone would miss some.
//   - The node reports the end of the function only when they are gone, and the trail has closed. Otherwise the lease runs out.

import (
	"context"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/firstprocess"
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
func stopSubprocesses(program int) (stopped subprocesses) {
	for complete := false; !complete; {
		complete = true
		for _, pid := range procinfo.Descendants(program, math.MaxInt)[1:] {
			if !isNode(pid) && !slices.Contains(stopped, pid) && unix.Kill(pid, unix.SIGSTOP) == nil {
				stopped, complete = append(stopped, pid), false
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

// isNode also knows the nodes of the program's other clusters.
func isNode(pid int) bool { return pid == os.Getpid() || procinfo.Name(pid) == firstprocess.NodeName }

// family is what the node has seen of the program's subprocesses.
type family struct {
	older []samehost.Process // from before the present functions
	seen  []samehost.Process
}

// below returns these processes and their descendants.
func below(pids ...int) (all []samehost.Process) {
	for _, top := range pids {
		for _, pid := range procinfo.Descendants(top, math.MaxInt) {
			if p, err := samehost.Find(pid); err == nil && !isNode(pid) {
				all = append(all, p)
			}
		}
	}
	return all
}

// note keeps the processes that have lost their parents since the last look.
func (f *family) note(now []samehost.Process) {
	f.seen = append(slices.DeleteFunc(f.seen, func(p samehost.Process) bool { return has(now, p) || !lives(p) }), now...)
}

func lives(p samehost.Process) bool {
	now, err := samehost.Find(p.PID)
	return err == nil && now.StartTime == p.StartTime && !now.Gone()
}

func has(all []samehost.Process, p samehost.Process) bool {
	return slices.ContainsFunc(all, func(other samehost.Process) bool { return other.PID == p.PID && other.StartTime == p.StartTime })
}

// end follows the end of the program. It returns when the subprocesses are gone, which may be never.
func (f family) end(trail io.Reader, inode uint64) {
	closed := async.Go(func() { _, _ = io.Copy(io.Discard, trail) })
	for {
		var tops []int
		if !async.ReceiveWithin(context.Background(), closed, 10*time.Millisecond) {
			pids, _ := procinfo.All()
			tops = slices.DeleteFunc(pids, func(pid int) bool { return !procinfo.HasSocket(pid, map[uint64]bool{inode: true}) })
		}
		for _, p := range f.seen {
			if !has(f.older, p) && lives(p) {
				tops = append(tops, p.PID)
			}
		}
		f.note(below(tops...))
		left := slices.DeleteFunc(slices.Clone(f.seen), func(p samehost.Process) bool { return has(f.older, p) || !lives(p) })
		if len(left) == 0 && async.Closed(closed) {
			return
		}
		for _, p := range left {
			_ = unix.Kill(p.PID, unix.SIGKILL) // if it has another user, the lease must do
		}
		time.Sleep(10 * time.Millisecond)
	}
}
