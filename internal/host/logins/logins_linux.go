package logins

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/lazy"
)

// Where logind keeps the cgroups and the states of logins. Tests change them.
var (
	userSlices  = []cgroup.Dir{cgroup.Root.Child("user.slice"), cgroup.Root.Child("unified/user.slice")}
	sessionsDir = "/run/systemd/sessions"
)

// Login is the cgroup of a login.
type Login cgroup.Dir

// Processes returns the processes of the login, without a placeholder.
func (l Login) Processes() []int {
	return slices.DeleteFunc(cgroup.Dir(l).Members(), isPlaceholder)
}

var loginSearch struct {
	sync.Mutex // held during a search
	begun      atomic.Uint64
	last       map[cgroup.Dir][]Login
	owners     map[uint64]cgroup.Dir // by the inode of a login's cgroup; "": it belongs to no app
}

// All returns the logins of apps that have processes, by the cgroup that has claimed their mark. Don't change the result.
//
// One search serves all apps and all concurrent callers, and begins after the call. It does not read the process table, and
// looks into a person's login only once.
func All() map[cgroup.Dir][]Login {
	before := loginSearch.begun.Load()
	loginSearch.Lock()
	defer loginSearch.Unlock()
	if loginSearch.begun.CompareAndSwap(before, before+1) {
		loginSearch.last, loginSearch.owners = searchLogins(loginSearch.owners)
	}
	return loginSearch.last
}

// Kill kills the logins of all these cgroups with one search, and reports whether there was one. Kill the cgroups
// first, or they could open new logins.
func Kill(apps ...cgroup.Dir) (found bool) {
	all := All()
	for _, app := range apps {
		for _, l := range all[app] {
			cgroup.Dir(l).Kill()
			found = true
		}
	}
	return found
}

// Processes returns the processes in the logins of a cgroup.
func Processes(app cgroup.Dir) (pids []int) {
	for _, l := range All()[app] {
		pids = append(pids, l.Processes()...)
	}
	return pids
}

// searchLogins takes the owners that the last search has returned. A login never changes its owner.
func searchLogins(earlier map[uint64]cgroup.Dir) (found map[cgroup.Dir][]Login, owners map[uint64]cgroup.Dir) {
	if unix.Access(marksDir, unix.X_OK) != nil {
		return nil, nil
	}
	found = map[cgroup.Dir][]Login{}
	owners = map[uint64]cgroup.Dir{}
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
			for _, d := range user.Children() {
				if strings.HasPrefix(d.Name(), "user@") {
					all = append(all, scopesIn(d)...)
				} else if Login(d).isSession() {
					all = append(all, Login(d))
				}
			}
		}
	}
	return all
}

func childrenNamed(parent cgroup.Dir, prefix string) []cgroup.Dir {
	return slices.DeleteFunc(parent.Children(), func(d cgroup.Dir) bool { return !strings.HasPrefix(d.Name(), prefix) })
}

// owner is not known until the login has a process. One marked process is enough, because a program may change its own slack.
func (l Login) owner() (app cgroup.Dir, known bool) {
	pids := l.Processes()
	if slices.Contains(pids, os.Getpid()) { // a person has started this node, which has an app's mark while it forks
		return "", true
	}
	if !l.isSession() {
		return ownerOfScope(pids)
	}
	for _, pid := range pids {
		app, isRead := appOf(pid)
		if app != "" {
			return app, true
		}
		known = known || isRead
	}
	if !known {
		return "", false
	}
	// su may have left only a daemon that has replaced both its slack and its environment.
	return labelIn(strings.Split(l.state(), "\n"), "DESKTOP=").owner(), true
}

// isSession is false for a scope of the user's own systemd.
func (l Login) isSession() bool { return strings.HasPrefix(cgroup.Dir(l).Name(), "session-") }

// state returns logind's file about the login, or "".
func (l Login) state() string {
	id := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(string(l)), "session-"), ".scope")
	text, _ := os.ReadFile(filepath.Join(sessionsDir, id))
	return string(text)
}

var changesUser = lazy.Compile(`(?m)^SERVICE=(su|runuser|sudo)(-l|-i)?$`)

// OpenedFor returns the logins that su, runuser or sudo has opened for one of these processes, which need no mark.
// Those of sshd and the like belong to people.
func OpenedFor(pids []int) []Login {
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

func (l Login) moveTo(app cgroup.Dir) {
	pids := l.Processes()
	if len(pids) == 0 {
		return
	}
	if l.isSession() {
		if l.mayBeOpening(pids) {
			return
		}
		l.keepOpen(app)
	}
	_ = app.Create(0o755) // systemd removes the cgroup of a unit whose start has left it empty
	for _, pid := range pids {
		_ = app.Add(pid) // a kill also reaches what stays outside
	}
}

// Fetch moves the processes of an app's logins back into its cgroup. It reports whether it has found any, also if they stay outside.
func Fetch(app cgroup.Dir) (found bool) {
	logins := All()[app]
	for _, l := range logins {
		l.moveTo(app)
	}
	return len(logins) > 0
}

const fetchEvery = 200 * time.Millisecond

var followed struct {
	sync.Mutex
	cgroups map[cgroup.Dir]bool
	stop    func() // ends the one goroutine that serves all of them
}

// Follow repeats Fetch. When stop() has returned, no process is moved into the cgroup any more.
func Follow(app cgroup.Dir) (stop func()) {
	followed.Lock()
	defer followed.Unlock()
	if len(followed.cgroups) == 0 {
		followed.cgroups = map[cgroup.Dir]bool{}
		followed.stop = async.Start(context.Background(), fetchFollowed)
	}
	followed.cgroups[app] = true
	allowPlaceholders(app)
	return func() {
		defer endPlaceholders(app)
		followed.Lock()
		delete(followed.cgroups, app)
		wasLast, stop := len(followed.cgroups) == 0, followed.stop
		followed.Unlock()
		if wasLast {
			stop()
		}
	}
}

func fetchFollowed(ctx context.Context) {
	for async.Sleep(ctx, async.UntilBeat(fetchEvery)) {
		for app, logins := range All() {
			followed.Lock()
			for _, l := range logins {
				if followed.cgroups[app] {
					l.moveTo(app)
				}
			}
			followed.Unlock()
		}
	}
}
