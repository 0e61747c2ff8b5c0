package peer

// How do subprocesses die if the node can't kill them, because it has died first? The node has both ends of a socket pair for
// each of them. When it dies, the kernel closes one end, and so sends the signal of the other end, which is SIGKILL.
//
// The program must not have the pairs. Its crash would kill a subprocess at once, and the node could not find that one's new children.

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/local/samehost"
)

// tether ties one process to this one.
type tether struct {
	process samehost.Process
	ends    [2]int
}

func newTether(p samehost.Process) (tether, error) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return tether{}, err
	}
	t := tether{p, ends}
	if err := t.arm(); err != nil {
		t.release()
		return tether{}, err
	}
	return t, nil
}

// arm sets both ends, because either may close first.
func (t tether) arm() error {
	for _, fd := range t.ends {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETOWN, t.process.PID); err != nil {
			return err
		}
		if !lives(t.process) { // another process may have had the ID. From now on, the kernel can tell them apart
			return os.ErrProcessDone
		}
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETSIG, int(unix.SIGKILL)); err != nil {
			return err
		}
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_ASYNC); err != nil {
			return err
		}
	}
	return nil
}

// release disarms both ends before it closes one.
func (t tether) release() {
	for _, fd := range t.ends {
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0) // can't fail on an open socket
	}
	for _, fd := range t.ends {
		_ = unix.Close(fd)
	}
}

// tethers has one for each process of a family. The zero value is ready.
type tethers map[identity]tether

// tethersMax leaves the node enough descriptors for its own work. The oldest processes come first.
const tethersMax = 256

// identity tells a process from a later one with its ID.
type identity struct {
	pid       int
	startTime uint64
}

// keepOnly ties these processes, and releases all others.
func (all *tethers) keepOnly(processes []samehost.Process) {
	kept := tethers{}
	for _, p := range processes[:min(len(processes), tethersMax)] {
		id := identity{p.PID, p.StartTime}
		if t, found := (*all)[id]; found {
			kept[id] = t
			delete(*all, id)
		} else if t, err := newTether(p); err == nil { // otherwise the next call tries again
			kept[id] = t
		}
	}
	for _, t := range *all {
		t.release()
	}
	*all = kept
}
