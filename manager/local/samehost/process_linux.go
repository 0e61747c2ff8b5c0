package samehost

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/internal/host/procinfo"
)

// Process is one entry of the process table at one moment.
type Process struct {
	PID       int
	PGID      int
	StartTime uint64 // in clock ticks after boot
	State     byte   // a letter of proc(5), Z for a zombie
	Threads   int
}

// Gone reports whether the process no longer executes anything. A zombie with more than one thread
// is still running: only its first thread has ended.
func (p Process) Gone() bool {
	return (p.State == 'Z' || p.State == 'X') && p.Threads <= 1
}

// Self returns this process.
func Self() (Process, error) { return Find(os.Getpid()) }

// Find returns the process with this pid. If there is none, not even a zombie, the error wraps
// fs.ErrNotExist.
func Find(pid int) (Process, error) {
	s, err := procinfo.StatOf(pid)
	return Process{PID: s.PID, PGID: s.PGID, StartTime: s.StartTime, State: s.State, Threads: s.Threads}, err
}

// mayBeAlive reports whether the process with this pid and start time is alive, or can't be checked.
func mayBeAlive(pid int, startTime uint64) bool {
	p, err := Find(pid)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return p.StartTime == startTime && !p.Gone()
}

// table finds the members of many groups with one search of the process table. One search for each of a
// thousand groups would be far too slow. The first call of members() starts the search. The zero value is
// ready to use.
//
// A search reads /proc in the order of pids, so it can miss a process that is forked meanwhile and gets
// a lower pid. So an empty result proves that a group is gone only if the whole group was killed before
// the search began: a process with a pending SIGKILL does not fork.
type table struct {
	found  *search
	logins *map[cgroup.Dir][]logins.Login
}

// members returns the living processes of a group.
func (t *table) members(pgid int) (members []Process, _ error) {
	if errors.Is(unix.Kill(-pgid, 0), unix.ESRCH) {
		return nil, nil
	}
	if t.found == nil {
		t.found = nextSearch()
	}
	for _, pid := range t.found.groups[pgid] {
		switch p, err := Find(pid); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case p.PGID == pgid && !p.Gone():
			members = append(members, p)
		}
	}
	return members, t.found.err
}

// hasLogin reports whether a process of the cgroup is in a login. The first call starts the search.
func (t *table) hasLogin(c cgroup.Dir) bool {
	if t.logins == nil {
		t.logins = new(logins.All())
	}
	return len((*t.logins)[c]) > 0
}

// Members returns the living processes of a group. An empty result is certain only if the caller has
// killed the group before.
func Members(pgid int) ([]Process, error) { return new(table).members(pgid) }

// search is the result of one search of the process table.
type search struct {
	groups map[int][]int // the pids of each group
	err    error
}

var searches struct {
	mu    sync.Mutex // held during a search
	begun atomic.Uint64
	last  *search // guarded by mu
}

// nextSearch returns the result of a search of the process table that began after this call. Concurrent
// callers can share one search.
func nextSearch() *search {
	before := searches.begun.Load()
	searches.mu.Lock()
	defer searches.mu.Unlock()
	if searches.begun.CompareAndSwap(before, before+1) {
		groups, err := pidsByGroup()
		searches.last = &search{groups, err}
	}
	return searches.last
}

// pidsByGroup uses getpgid, which is fifty times as fast as Find. Every takeover waits for it.
func pidsByGroup() (map[int][]int, error) {
	pids, err := procinfo.All()
	groups := map[int][]int{}
	for _, pid := range pids {
		var p Process
		var err error
		if p.PGID, err = unix.Getpgid(pid); err != nil { // a security module may forbid it
			p, err = Find(pid)
		}
		if err == nil {
			groups[p.PGID] = append(groups[p.PGID], pid)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return groups, err
}

// members returns the living processes of the recorded group. Linux does not reuse a number while a
// group of that number has members. So if another process has the number now, the group is gone.
func (g Group) members(t *table) ([]Process, error) {
	if leader, err := Find(g.PGID); err == nil && leader.StartTime != g.StartTime {
		return nil, nil
	}
	return t.members(g.PGID)
}

// gone reports whether the group has no living process. If that can't be checked, the answer is no.
func (g Group) gone(t *table) bool {
	members, err := g.members(t)
	return err == nil && len(members) == 0 && !t.hasLogin(g.Cgroup) && g.Cgroup.Empty() && g.Unit.Gone() // the unit comes last: its gate is closed only now
}

// living returns the groups that may have a living process. The first search may overlook a child
// that was just forked. The child keeps its pid, so the second search finds it.
func living(groups []Group) []Group {
	var first, second table
	return slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return g.gone(&first) && g.gone(&second) })
}

// hasEnv reports whether a process was started with this variable. An empty value never matches.
func hasEnv(pid int, name, value string) bool {
	return value != "" && slices.Contains(procinfo.Environment(pid), name+"="+value)
}
