package peer

// How does the node know a subprocess that has lost its parent and has closed its files? It still has the program's resource
// limits. Linux ignores the limit on file locks, so the program sets that to a random number: its mark.

import (
	"math/rand/v2"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// markProgram returns the mark that later subprocesses inherit. All clusters of a program share it.
var markProgram = sync.OnceValue(func() uint64 {
	var limit unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_LOCKS, &limit) // can't fail for this resource
	limit.Cur = 1<<31 | rand.Uint64N(1<<30)       // a kernel with 32 bits keeps no larger one
	_ = unix.Setrlimit(unix.RLIMIT_LOCKS, &limit) // fails below a hard limit, and then no process has the mark
	return limit.Cur
})

// marked finds the processes with a mark.
type marked struct {
	mark      uint64
	strangers map[int]bool // lacked it in the last search, and can't get it
}

func (m *marked) has(pid int) bool { return m.mark != 0 && procinfo.LockLimit(pid) == m.mark }

// search skips the known strangers, so it is cheap. It misses a process that has got the ID of one since the last search.
func (m *marked) search() (found []int) {
	all, _ := procinfo.All()
	strangers := make(map[int]bool, len(all))
	for _, pid := range all {
		if !m.strangers[pid] && m.has(pid) {
			found = append(found, pid)
		} else {
			strangers[pid] = true
		}
	}
	m.strangers = strangers
	return found
}

func (m *marked) forgetStrangers() { m.strangers = nil }
