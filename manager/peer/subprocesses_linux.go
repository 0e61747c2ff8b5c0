package peer

// What about the processes that a function starts? The node does not know which function a process belongs to, so it
// treats all subprocesses of the program alike.
//
//   - They stand still with the program, and die with it if the node kills it then.
//   - They inherit the write end of a pipe, the trail. After a crash, the node reports the end of a function only when
//     the trail has closed. Otherwise the lease runs out, and the program's supervisor has that time to end them.

import (
	"math"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/internal/host/procinfo"
)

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
			isNode := pid == os.Getpid() || procinfo.Name(pid) == firstprocess.NodeName // the program may have several
			if !isNode && !slices.Contains(stopped, pid) && unix.Kill(pid, unix.SIGSTOP) == nil {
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
