package procinfo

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

// errBlind means that the node can't see or move the processes of logins.
var errBlind = errors.New("the node can't follow a run into a login, as with su -, runuser -l or sudo -i, so two such runs can overlap. That needs root, CAP_SYS_NICE and cgroups of version 2")

// isBlind reports whether a script could leave its cgroup unseen. Without logind, nothing moves it.
func isBlind(hasLogind bool, uid int, cgroup string) bool {
	return hasLogind && (uid != 0 || cgroup == "")
}

// escaped returns the marked processes in the cgroups of logins.
func (m Mark) escaped() (all []escapee, err error) {
	for _, pattern := range logins {
		sessions, _ := filepath.Glob(pattern)
		for _, session := range sessions {
			for _, pid := range PIDsIn(session + "/cgroup.procs") {
				slack, refused := os.ReadFile(procFile(pid, "timerslack_ns"))
				if strings.TrimSpace(string(slack)) == strconv.Itoa(int(m)) {
					all = append(all, escapee{pid, session})
				} else if errors.Is(refused, fs.ErrPermission) && os.Geteuid() == 0 {
					err = errBlind
				}
			}
		}
	}
	return all, err
}

type escapee struct {
	pid   int
	login string // its cgroup
}

// mayLeave is false for su itself, which ends with its child. If the cgroup became empty while su still opens the login,
// logind would drop the login, and leave su without an answer.
func (e escapee) mayLeave() bool {
	id := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(e.login), "session-"), ".scope")
	state, _ := os.ReadFile("/run/systemd/sessions/" + id)
	_, rest, known := strings.Cut(string(state), "\nLEADER=")
	return len(state) > 0 && !(known && strings.HasPrefix(rest, strconv.Itoa(e.pid)+"\n"))
}

// Fetch moves the processes that have escaped back into the run's cgroup. So all that ends the run ends them too, also
// after the node's death. It reports whether it has found any, also if they stay outside.
func (m Mark) Fetch(cgroup string) (found bool, _ error) {
	all, err := m.escaped()
	for _, e := range all {
		if cgroup != "" && e.mayLeave() {
			_ = os.WriteFile(cgroup+"/cgroup.procs", []byte(strconv.Itoa(e.pid)), 0) // End kills what stays outside
		}
	}
	return len(all) > 0, err
}

const fetchEvery = 200 * time.Millisecond

// Follow repeats Fetch until ctx ends. It calls warn() at most once.
func (m Mark) Follow(ctx context.Context, cgroup string, warn func(error)) {
	_, noLogind := os.Stat("/run/systemd/sessions")
	warned := isBlind(noLogind == nil, os.Geteuid(), cgroup)
	if warned {
		warn(errBlind)
	}
	for async.Sleep(ctx, fetchEvery) {
		if _, err := m.Fetch(cgroup); err != nil && !warned {
			warned = true
			warn(err)
		}
	}
}

// End kills the processes that are still outside, and returns when they are gone. It calls stuck() for one that takes long.
func (m Mark) End(stuck func(pid int)) {
	const stuckAfter = 2 * time.Second
	for began, told := time.Now(), false; ; time.Sleep(10 * time.Millisecond) {
		all, _ := m.escaped()
		if len(all) == 0 {
			return
		}
		for _, e := range all {
			_ = unix.Kill(e.pid, unix.SIGKILL)
		}
		if time.Since(began) > stuckAfter && !told {
			told = true
			stuck(all[0].pid)
		}
	}
}
