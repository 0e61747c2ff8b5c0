package leftover

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

// Set marks the present thread, and all that it executes.
func (m Mark) Set() { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(m), 0, 0, 0) }

// logins matches the cgroups of logind's sessions.
var logins = []string{"/sys/fs/cgroup/user.slice/*/session-*.scope", "/sys/fs/cgroup/unified/user.slice/*/session-*.scope"}

// ErrBlind means that root lacks the right to read the marks.
var ErrBlind = errors.New("the node lacks CAP_SYS_NICE, so it can't follow a run into a login, as with su - or runuser -l. Two such runs can overlap")

// escaped returns the marked processes in the cgroups of logins.
func (m Mark) escaped() (pids []int, err error) {
	for _, pattern := range logins {
		sessions, _ := filepath.Glob(pattern)
		for _, session := range sessions {
			for _, pid := range processesIn(session) {
				slack, refused := os.ReadFile(procFile(pid, "timerslack_ns"))
				if strings.TrimSpace(string(slack)) == strconv.Itoa(int(m)) {
					pids = append(pids, pid)
				} else if errors.Is(refused, fs.ErrPermission) && os.Geteuid() == 0 {
					err = ErrBlind
				}
			}
		}
	}
	return pids, err
}

// Fetch moves the processes that have escaped back into the run's cgroup. So all that ends the run ends them too, also
// after the node's death. Without a cgroup it does nothing.
func (m Mark) Fetch(cgroup string) error {
	pids, err := m.escaped()
	for _, pid := range pids {
		if cgroup != "" {
			_ = os.WriteFile(cgroup+"/cgroup.procs", []byte(strconv.Itoa(pid)), 0) // End kills what stays outside
		}
	}
	return err
}

const fetchEvery = 200 * time.Millisecond

// Follow repeats Fetch until ctx ends. It calls warn() at most once.
func (m Mark) Follow(ctx context.Context, cgroup string, warn func(error)) {
	for warned := false; async.Sleep(ctx, fetchEvery); {
		if err := m.Fetch(cgroup); err != nil && !warned {
			warned = true
			warn(err)
		}
	}
}

// End kills the processes that are still outside, and returns when they are gone. It calls stuck() for one that takes long.
func (m Mark) End(stuck func(pid int)) {
	const stuckAfter = 2 * time.Second
	for began, told := time.Now(), false; ; time.Sleep(10 * time.Millisecond) {
		pids, _ := m.escaped()
		if len(pids) == 0 {
			return
		}
		for _, pid := range pids {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		if time.Since(began) > stuckAfter && !told {
			told = true
			stuck(pids[0])
		}
	}
}

func procFile(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }

func processesIn(cgroup string) (pids []int) {
	text, _ := os.ReadFile(cgroup + "/cgroup.procs")
	for word := range strings.FieldsSeq(string(text)) {
		if pid, _ := strconv.Atoi(word); pid > 0 { // a process of another PID namespace is 0
			pids = append(pids, pid)
		}
	}
	return pids
}
