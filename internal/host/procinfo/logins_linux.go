package procinfo

// How does work stay with its app? At "su -", "runuser -l" or "sudo -i", logind moves the process into the cgroup of a new
// login. If that process has the Mark of an app, the whole login belongs to the app:
//
//   - The node moves its processes back, so that limits, freezes and pauses reach them: FollowLogins.
//   - Whoever kills the app also kills the logins that have not been emptied yet: see Logins.

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

// Where logind keeps the cgroups and the states of logins. Tests change them.
var (
	userSlices  = []string{"/sys/fs/cgroup/user.slice", "/sys/fs/cgroup/unified/user.slice"}
	sessionsDir = "/run/systemd/sessions"
)

// Login is the directory of the cgroup of a login.
type Login string

// Processes returns the processes of the login, without a placeholder.
func (l Login) Processes() []int {
	return slices.DeleteFunc(PIDsIn(string(l)+"/cgroup.procs"), isPlaceholder)
}

var loginSearch struct {
	sync.Mutex // held during a search
	begun      atomic.Uint64
	last       map[string][]Login
	owners     map[uint64]string // by the inode of a login's cgroup; "": it belongs to no app
}

// Logins returns the logins of apps that have processes, by the cgroup that has claimed their mark. Don't change the result.
//
// One search serves all apps and all concurrent callers, and begins after the call. It does not read the process table, and
// looks into a person's login only once.
func Logins() map[string][]Login {
	before := loginSearch.begun.Load()
	loginSearch.Lock()
	defer loginSearch.Unlock()
	if loginSearch.begun.CompareAndSwap(before, before+1) {
		loginSearch.last, loginSearch.owners = searchLogins(loginSearch.owners)
	}
	return loginSearch.last
}

// searchLogins takes the owners that the last search has returned. A login never changes its owner.
func searchLogins(earlier map[uint64]string) (found map[string][]Login, owners map[uint64]string) {
	if unix.Access(marksDir, unix.X_OK) != nil {
		return nil, nil
	}
	found = map[string][]Login{}
	owners = map[uint64]string{}
	for _, l := range allLogins() {
		var st unix.Stat_t // a restarted logind uses the same names again
		if unix.Stat(string(l), &st) != nil {
			continue
		}
		owner, known := earlier[st.Ino]
		if !known {
			owner, known = l.owner()
		}
		if known {
			owners[st.Ino] = owner
		}
		if owner != "" && len(l.Processes()) > 0 {
			found[owner] = append(found[owner], l)
		}
	}
	return found, owners
}

func allLogins() (all []Login) {
	for _, root := range userSlices {
		for _, user := range childrenNamed(root, "user-") {
			for _, session := range childrenNamed(user, "session-") {
				all = append(all, Login(session))
			}
		}
	}
	return all
}

// childrenNamed is much cheaper than filepath.Glob, which would examine each file of a cgroup.
func childrenNamed(dir, prefix string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// owner is not known until the login has a process. One marked process is enough, because a program may change its own slack.
func (l Login) owner() (cgroup string, known bool) {
	pids := l.Processes()
	if slices.Contains(pids, os.Getpid()) { // a person has started this node, which has an app's mark while it forks
		return "", true
	}
	for _, pid := range pids {
		if mark, ok := markOn(pid); ok {
			known = true
			if cgroup = mark.owner(); cgroup != "" {
				break
			}
		}
	}
	return cgroup, known
}

// state returns logind's file about the login, or "".
func (l Login) state() string {
	id := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(string(l)), "session-"), ".scope")
	return read(filepath.Join(sessionsDir, id))
}

var changesUser = regexp.MustCompile(`(?m)^SERVICE=(su|runuser|sudo)(-l|-i)?$`)

// LoginsOf returns the logins that su, runuser or sudo has opened for one of these processes, which need no mark.
// Those of sshd and the like belong to people.
func LoginsOf(pids []int) []Login {
	isOne := func(pid int) bool { return slices.Contains(pids, pid) }
	return slices.DeleteFunc(allLogins(), func(l Login) bool {
		inside := l.Processes()
		return !slices.ContainsFunc(inside, isOne) || slices.Contains(inside, os.Getpid()) || !changesUser.MatchString(l.state())
	})
}

// mayBeOpening is true while su is alone in the login. If the cgroup became empty before su has its answer, logind would
// drop the login, and su would wait in vain.
func (l Login) mayBeOpening(pids []int) bool {
	if len(pids) != 1 {
		return false
	}
	state := l.state()
	return state == "" || strings.Contains(state, "\nLEADER="+strconv.Itoa(pids[0])+"\n")
}

func (l Login) moveTo(cgroup string) {
	pids := l.Processes()
	if len(pids) == 0 || l.mayBeOpening(pids) {
		return
	}
	l.keepOpen(cgroup)
	_ = os.Mkdir(cgroup, 0o755) // systemd removes the cgroup of a unit whose start has left it empty
	for _, pid := range pids {
		_ = os.WriteFile(cgroup+"/cgroup.procs", []byte(strconv.Itoa(pid)), 0) // a kill also reaches what stays outside
	}
}

// FetchLogins moves the processes of an app's logins back into its cgroup. It reports whether it has found any, also if they stay outside.
func FetchLogins(cgroup string) (found bool) {
	logins := Logins()[cgroup]
	for _, l := range logins {
		l.moveTo(cgroup)
	}
	return len(logins) > 0
}

const fetchEvery = 200 * time.Millisecond

var followed struct {
	sync.Mutex
	cgroups map[string]bool
	stop    func() // ends the one goroutine that serves all of them
}

// FollowLogins repeats FetchLogins. When stop() has returned, no process is moved into the cgroup any more.
func FollowLogins(cgroup string) (stop func()) {
	followed.Lock()
	defer followed.Unlock()
	if len(followed.cgroups) == 0 {
		followed.cgroups = map[string]bool{}
		followed.stop = async.Start(context.Background(), fetchFollowed)
	}
	followed.cgroups[cgroup] = true
	allowPlaceholders(cgroup)
	return func() {
		defer endPlaceholders(cgroup)
		followed.Lock()
		delete(followed.cgroups, cgroup)
		wasLast, stop := len(followed.cgroups) == 0, followed.stop
		followed.Unlock()
		if wasLast {
			stop()
		}
	}
}

func fetchFollowed(ctx context.Context) {
	for async.Sleep(ctx, async.UntilBeat(fetchEvery)) {
		for cgroup, logins := range Logins() {
			followed.Lock()
			for _, l := range logins {
				if followed.cgroups[cgroup] {
					l.moveTo(cgroup)
				}
			}
			followed.Unlock()
		}
	}
}
