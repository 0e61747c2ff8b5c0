package samehost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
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
	var stat [1024]byte // enough for the command and the first 21 numbers
	var n int
	fd, err := unix.Open("/proc/"+strconv.Itoa(pid)+"/stat", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		n, err = unix.Read(fd, stat[:])
		_ = unix.Close(fd)
	}
	if errors.Is(err, unix.ESRCH) { // the process ended between open and read
		err = fs.ErrNotExist
	}
	if err != nil {
		return Process{}, fmt.Errorf("find process %d: %w", pid, err)
	}
	return parseStat(string(stat[:n]))
}

var errStat = errors.New("not the content of /proc/PID/stat")

// parseStat parses /proc/PID/stat. The command stands in parentheses and may itself contain
// parentheses and blanks, so the last closing parenthesis ends it.
func parseStat(s string) (Process, error) {
	const state, pgid, threads, startTime = 0, 2, 17, 19 // fields after the command; proc(5) counts from 3
	open, end := strings.IndexByte(s, '('), strings.LastIndexByte(s, ')')
	f := strings.Fields(s[end+1:])
	if open < 0 || end < open || len(f) <= startTime || len(f[state]) != 1 || f[state] < "A" || f[state] > "z" {
		return Process{}, fmt.Errorf("%w: %q", errStat, s)
	}
	p := Process{State: f[state][0]}
	var errs [4]error
	p.PID, errs[0] = strconv.Atoi(strings.TrimSpace(s[:open]))
	p.PGID, errs[1] = strconv.Atoi(f[pgid])
	p.Threads, errs[2] = strconv.Atoi(f[threads])
	p.StartTime, errs[3] = strconv.ParseUint(f[startTime], 10, 64)
	if err := errors.Join(errs[:]...); err != nil {
		return Process{}, fmt.Errorf("%w: %q: %w", errStat, s, err)
	}
	return p, nil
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
type table struct{ found *search }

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
	dir, err := os.Open("/proc")
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	names, err := dir.Readdirnames(-1)
	groups := map[int][]int{}
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		var p Process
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
	return err == nil && len(members) == 0 && g.Cgroup.Empty() && g.Unit.Gone() // the unit comes last: its gate is closed only now
}

// living returns the groups that may have a living process. The first search may overlook a child
// that was just forked. The child keeps its pid, so the second search finds it.
func living(groups []Group) []Group {
	var first, second table
	return slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return g.gone(&first) && g.gone(&second) })
}

// hasEnv reports whether a process was started with this variable. An empty value never matches.
func hasEnv(pid int, name, value string) bool {
	env := strings.Split(readText("/proc/"+strconv.Itoa(pid)+"/environ"), "\x00")
	return value != "" && slices.Contains(env, name+"="+value)
}
