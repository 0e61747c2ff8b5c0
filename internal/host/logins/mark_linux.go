package logins

import (
	"errors"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/procinfo"
)

// Marks are odd, because programs choose round numbers. They are just below the default of 50 µs, so no timer of an app is
// later than without regent.
const firstMark, markCount = 30_001, 10_000

// preferredMark returns the mark that a cgroup gets unless another one has it.
func preferredMark(app cgroup.Dir) Mark {
	h := fnv.New32a()
	_, _ = h.Write([]byte(app))
	return Mark(firstMark + 2*(h.Sum32()%markCount))
}

func (m Mark) next() Mark { return firstMark + (m-firstMark+2)%(2*markCount) }

// marksDir has a link for each mark in use, which leads to the cgroup of its app. So no two apps of a machine share a
// mark, and any process of regent can tell whose a mark is, also after the node's death. Keep the format stable: the
// next version of regent reads it too.
var marksDir = "/run/regent-marks"

// systemdDir exists on a machine that systemd has booted. Elsewhere no login moves a process.
var systemdDir = "/run/systemd/system"

func (m Mark) link() string { return filepath.Join(marksDir, strconv.Itoa(int(m))) }

// ClaimMark returns a mark that only this cgroup has. The cgroup need not exist yet. The result is 0 without root, systemd or a cgroup.
func ClaimMark(app cgroup.Dir) Mark {
	if app == "" || unix.Access(systemdDir, unix.F_OK) != nil {
		return 0
	}
	_ = os.Mkdir(marksDir, 0o700) // the link fails if it is missing
	m := preferredMark(app)
	for range markCount {
		err := os.Symlink(string(app), m.link())
		if err == nil || m.owner() == app {
			return m
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
		m = m.next()
	}
	return 0
}

// owner returns the cgroup that has claimed the mark, or "".
func (m Mark) owner() cgroup.Dir {
	app, _ := os.Readlink(m.link())
	return cgroup.Dir(app)
}

// Release frees the mark. Its processes must be gone.
func (m Mark) Release() {
	if m != 0 {
		_ = os.Remove(m.link()) // one that stays only takes up a number
	}
}

// ReleaseMarksBelow frees the marks of the children of the cgroup with this name, which a killed node has left.
func ReleaseMarksBelow(name string) {
	for _, m := range claimedMarks() {
		if m.owner().Parent().Name() == name {
			m.Release()
		}
	}
}

func claimedMarks() (all []Mark) {
	links, _ := os.ReadDir(marksDir)
	for _, link := range links {
		if n, err := strconv.Atoi(link.Name()); err == nil {
			all = append(all, Mark(n))
		}
	}
	return all
}

// Set marks the present thread, and all that it starts or executes. If a real-time policy prevents that, the thread leaves it.
func (m Mark) Set() {
	if m == 0 || m.trySet() {
		return
	}
	policy, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		return // the label still marks the app
	}
	policy.Policy = unix.SCHED_NORMAL
	policy.Priority = 0
	if unix.SchedSetAttr(0, policy, 0) == nil {
		m.trySet()
	}
}

// trySet reads the slack back, because Linux 6.11 and later ignore it for a real-time thread, without an error.
func (m Mark) trySet() bool {
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(m), 0, 0, 0)
	slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return Mark(slack) == m
}

// IsRealTime reports whether the present thread has a policy that Set may have to leave.
func IsRealTime() bool {
	policy, err := unix.SchedGetAttr(0, 0)
	return err == nil && policy.Priority > 0
}

// labelIn returns the mark in an environment or in logind's file about a login, or 0.
func labelIn(lines []string, key string) Mark {
	for _, line := range lines {
		if number, ok := strings.CutPrefix(line, key+labelPrefix); ok {
			m, _ := strconv.Atoi(number)
			return Mark(m)
		}
	}
	return 0
}

// appOf returns the cgroup whose mark a process has, or "". It is not known if the process has ended.
func appOf(pid int) (app cgroup.Dir, known bool) {
	slack, known := markOn(pid)
	if app := slack.owner(); app != "" {
		return app, true
	}
	app = labelIn(procinfo.Environment(pid), labelVariable).owner()
	if app == "" && known && slack == 0 { // a real-time policy, and a script that clears its environment
		app = appOfParent(pid)
	}
	return app, known || app != ""
}

// appOfParent reads the cgroups of all apps, so it is the last resort.
func appOfParent(pid int) cgroup.Dir {
	p, err := procinfo.StatOf(pid)
	if err != nil {
		return ""
	}
	for _, m := range claimedMarks() {
		if app := m.owner(); slices.Contains(app.Processes(), p.Parent) {
			return app
		}
	}
	return ""
}

// markOn returns the timer slack of a process. For another process than the caller, that needs CAP_SYS_NICE.
func markOn(pid int) (_ Mark, known bool) {
	slack, err := procinfo.TimerSlack(pid)
	return Mark(slack), err == nil
}

// MissesLogins reports whether work with this mark could leave its cgroup unseen. Without logind, nothing moves it.
func (m Mark) MissesLogins() bool {
	if unix.Access(sessionsDir, unix.F_OK) != nil {
		return false
	}
	_, canRead := markOn(1)
	return m == 0 || !canRead
}
