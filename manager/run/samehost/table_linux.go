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

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy"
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

// Members returns the living processes of a group.
//
// It can overlook a child with a lower pid that is forked during the search. So an empty result
// proves that the group is gone only if the whole group was killed before: a process with a pending
// SIGKILL does not fork.
func Members(pgid int) ([]Process, error) {
	pids, err := list()
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	var members []Process
	for _, pid := range pids {
		p, err := Find(pid)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case p.PGID == pgid && !p.Gone():
			members = append(members, p)
		}
	}
	return members, nil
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

// Alive reports whether any process of the group is alive. Once false, the answer stays false.
func (g Group) Alive() (bool, error) {
	if !g.Cgroup.Empty() {
		return true, nil
	}
	members, err := g.members()
	if err != nil || len(members) > 0 {
		return true, err
	}
	if errors.Is(unix.Kill(-g.PGID, 0), unix.ESRCH) {
		return false, nil
	}
	// The group seems to have only zombies. The first search may have overlooked a child that was
	// just forked. The child keeps its pid, so the second search finds it.
	members, err = g.members()
	return len(members) > 0 || err != nil, err
}

// members returns the living processes of the recorded group. If another process has the group's
// number now, the recorded group is gone and there are none.
func (g Group) members() ([]Process, error) {
	if leader, err := Find(g.PGID); err == nil && leader.StartTime != g.StartTime {
		return nil, nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return Members(g.PGID)
}

// Kill sends SIGKILL to the group if it is certainly the recorded one: the leader has the recorded
// start time, or a member has the session in its environment. If there is a cgroup, Kill also kills
// everything in it. It returns how many processes of the group were alive.
func (g Group) Kill(session policy.Session) (killed int, err error) {
	return g.kill(byEnv("REGENT_SESSION", string(session)))
}

// kill is like Kill. isMember recognizes a member when the leader is gone.
func (g Group) kill(isMember func(g Group, pid int) bool) (killed int, err error) {
	g.Cgroup.Kill()
	members, err := g.members()
	if err != nil || len(members) == 0 {
		return 0, err
	}
	if !g.recognized(members, isMember) {
		return 0, fmt.Errorf("%w: process group %d has %d processes that %w as those of app %q",
			ErrNoProof, g.PGID, len(members), ErrUnrecognized, g.App)
	}
	if err := unix.Kill(-g.PGID, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		return 0, fmt.Errorf("kill process group %d of app %q: %w", g.PGID, g.App, err)
	}
	return len(members), nil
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
