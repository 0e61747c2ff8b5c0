package samehost

import (
	"bytes"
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

// Self returns this process.
func Self() (Process, error) { return Find(os.Getpid()) }

// Find returns the process with this pid. If there is none, not even a zombie, the error wraps
// fs.ErrNotExist.
func Find(pid int) (Process, error) {
	p, err := find(pid)
	if errors.Is(err, unix.ESRCH) { // it ended between open and read
		err = fs.ErrNotExist
	}
	if err != nil {
		return Process{}, fmt.Errorf("find process %d: %w", pid, err)
	}
	return p, nil
}

// statMax is enough for the fields of /proc/PID/stat that are needed: the command (at most 64
// bytes) and 21 numbers.
const statMax = 1024

// find uses plain system calls for speed. It runs for every process of the host before an instance
// counts as gone, and takeovers wait for that.
func find(pid int) (Process, error) {
	fd, err := unix.Open("/proc/"+strconv.Itoa(pid)+"/stat", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return Process{}, err
	}
	var content [statMax]byte
	n, err := unix.Read(fd, content[:])
	_ = unix.Close(fd)
	if err != nil {
		return Process{}, err
	}
	return parseStat(string(content[:n]))
}

// Table answers questions about many groups from one search of the process table. A search takes
// milliseconds, so a search for each of a thousand groups would take minutes. The search begins
// after the first question. The zero value is ready to use.
//
// A search can overlook a child with a lower pid that is forked meanwhile. So an empty result
// proves that a group is gone only if the whole group was killed before the first question: a
// process with a pending SIGKILL does not fork.
type Table struct{ found *search }

// Members returns the living processes of a group. The caller must not change the slice.
func (t *Table) Members(pgid int) ([]Process, error) {
	if errors.Is(unix.Kill(-pgid, 0), unix.ESRCH) {
		return nil, nil
	}
	if t.found == nil {
		t.found = nextSearch()
	}
	return t.found.groups[pgid], t.found.err
}

// Members asks a new [Table] about one group.
func Members(pgid int) ([]Process, error) { return new(Table).Members(pgid) }

// search is the result of one search of the process table.
type search struct {
	groups map[int][]Process // the living processes, by group
	err    error
}

var searches struct {
	mu    sync.Mutex // held during a search
	begun atomic.Uint64
	last  *search // under mu
}

// nextSearch returns a search that began after the call. Callers that wait together share one.
func nextSearch() *search {
	before := searches.begun.Load()
	searches.mu.Lock()
	defer searches.mu.Unlock()
	if searches.begun.CompareAndSwap(before, before+1) {
		groups, err := livingByGroup()
		searches.last = &search{groups, err}
	}
	return searches.last
}

func livingByGroup() (map[int][]Process, error) {
	pids, err := list()
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	groups := map[int][]Process{}
	for _, pid := range pids {
		p, err := Find(pid)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case !p.Gone():
			groups[p.PGID] = append(groups[p.PGID], p)
		}
	}
	return groups, nil
}

func list() (pids []int, err error) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil, err
	}
	names, err := dir.Readdirnames(-1)
	_ = dir.Close()
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids, err
}

// living returns the groups that have a living process. A group that it leaves out stays gone.
func living(groups []Group) (alive []Group, err error) {
	// The first search may overlook a child that was just forked. The child keeps its pid, so the
	// second search finds it.
	for range 2 {
		var table Table
		var seemGone []Group
		for _, g := range groups {
			members, err := g.members(&table)
			switch {
			case err != nil:
				return nil, err
			case len(members) > 0 || !g.Cgroup.Empty():
				alive = append(alive, g)
			default:
				seemGone = append(seemGone, g)
			}
		}
		groups = seemGone
	}
	return alive, nil
}

// members returns the living processes of the recorded group. If another process has the group's
// number now, the recorded group is gone and there are none.
func (g Group) members(table *Table) ([]Process, error) {
	if leader, err := Find(g.PGID); err == nil && leader.StartTime != g.StartTime {
		return nil, nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return table.Members(g.PGID)
}

// kill sends SIGKILL to the group if it is certainly the recorded one: the leader has the recorded
// start time, or isMember recognizes a member. If there is a cgroup, kill also kills everything in
// it. It returns how many processes of the group were alive.
func (g Group) kill(table *Table, isMember func(g Group, pid int) bool) (killed int, err error) {
	g.Cgroup.Kill()
	members, err := g.members(table)
	if err != nil || len(members) == 0 {
		return 0, err
	}
	if !g.recognized(members, isMember) {
		if !slices.ContainsFunc(members, Process.stillAlive) {
			return 0, nil // they have ended since the search
		}
		return 0, fmt.Errorf("%w: process group %d has %d processes that %w as those of app %q",
			ErrNoProof, g.PGID, len(members), ErrUnrecognized, g.App)
	}
	if err := unix.Kill(-g.PGID, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		return 0, fmt.Errorf("kill process group %d of app %q: %w", g.PGID, g.App, err)
	}
	return len(members), nil
}

func (p Process) stillAlive() bool {
	now, err := Find(p.PID)
	return !errors.Is(err, fs.ErrNotExist) && !now.Gone()
}

func (g Group) recognized(members []Process, isMember func(g Group, pid int) bool) bool {
	if leader, err := Find(g.PGID); err == nil {
		return leader.StartTime == g.StartTime
	}
	return slices.ContainsFunc(members, func(p Process) bool { return isMember(g, p.PID) })
}

// byEnv recognizes processes by a variable of their environment. An empty value matches nothing.
func byEnv(variable, value string) func(g Group, pid int) bool {
	return func(_ Group, pid int) bool { return value != "" && hasEnv(pid, variable+"="+value) }
}

// hasEnv reports whether a process was started with this variable (NAME=VALUE).
func hasEnv(pid int, variable string) bool {
	content, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	if err != nil {
		return false
	}
	for v := range bytes.SplitSeq(content, []byte{0}) {
		if string(v) == variable {
			return true
		}
	}
	return false
}

// bySession recognizes a process by its process session. Each app has its own session, whose number
// is the pid of the group's first process.
func (g Group) bySession(pid int) bool {
	session, err := unix.Getsid(pid)
	return err == nil && session == g.PGID
}

// checkTable returns an error unless /proc shows all processes of this PID namespace, also those of
// other users.
func checkTable() error {
	self, err := os.Readlink("/proc/self")
	switch {
	case err != nil:
		return fmt.Errorf("%w: /proc: %w", ErrNoProof, err)
	case self != strconv.Itoa(os.Getpid()):
		return fmt.Errorf("%w: /proc is that of another PID namespace", ErrNoProof)
	}
	if _, err := Find(1); err != nil {
		return fmt.Errorf("%w: /proc hides processes: %w", ErrNoProof, err)
	}
	return nil
}

// checkTime returns an error in a time namespace with an offset. Start times read outside of it
// differ, and a living process would look like another one.
func checkTime() error {
	content, err := os.ReadFile("/proc/self/timens_offsets")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // a kernel without time namespaces
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoProof, err)
	}
	for line := range strings.Lines(string(content)) {
		f := strings.Fields(line)
		if len(f) == 3 && f[0] == "boottime" && (f[1] != "0" || f[2] != "0") {
			return fmt.Errorf("%w: this process is in a time namespace", ErrNoProof)
		}
	}
	return nil
}
