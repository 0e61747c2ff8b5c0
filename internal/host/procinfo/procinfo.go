// Package procinfo knows the processes of this machine, from /proc. No other package parses a file there.
// A process may end at any moment, so a function without an error finds nothing if it can't read its file.
//
// The library procfs reads the cgroups. It does not serve for the tables of mappings, mounts and sockets:
// one odd line would cost the whole table, and any user can make such a line.
package procinfo

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/prometheus/procfs"
)

// Self stands for this process, also if /proc belongs to another PID namespace.
const Self = math.MinInt32

func procFile(pid int, name string) string {
	if pid == Self {
		return "/proc/self/" + name
	}
	return "/proc/" + strconv.Itoa(pid) + "/" + name
}

func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

// numbersIn returns the names in a directory that are numbers.
func numbersIn(path string) (all []int, _ error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	names, err := dir.Readdirnames(-1)
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			all = append(all, n)
		}
	}
	return all, err
}

// All returns the IDs of all processes.
func All() ([]int, error) { return numbersIn("/proc") }

// Threads returns the IDs of the threads of a process.
func Threads(pid int) ([]int, error) { return numbersIn(procFile(pid, "task")) }

// Descriptors returns the numbers of the open files of a process.
func Descriptors(pid int) ([]int, error) { return numbersIn(procFile(pid, "fd")) }

// TimerSlack returns the timer slack of a process in nanoseconds.
func TimerSlack(pid int) (int, error) {
	return strconv.Atoi(strings.TrimSpace(read(procFile(pid, "timerslack_ns"))))
}

// Children returns the children of all threads of a process.
func Children(parent int) (pids []int) {
	threads, _ := Threads(parent) // filepath.Glob would also list each thread's directory, which costs the kernel much more
	for _, thread := range threads {
		for word := range strings.FieldsSeq(read(procFile(parent, "task/"+strconv.Itoa(thread)+"/children"))) {
			if pid, _ := strconv.Atoi(word); pid > 0 { // 0: the process is in another PID namespace
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// Descendants returns a process and its descendants, the nearest first. It stops looking when it has enough.
func Descendants(pid, enough int) []int {
	all := []int{pid}
	for i := 0; i < len(all) && len(all) < enough; i++ {
		all = append(all, Children(all[i])...)
	}
	return all
}

// Name returns the name that ps shows.
func Name(pid int) string { return strings.TrimSpace(read(procFile(pid, "comm"))) }

// CommandLine returns the arguments of a process, each with a zero byte at its end.
func CommandLine(pid int) string { return read(procFile(pid, "cmdline")) }

// Environment returns the variables with which a process was started.
func Environment(pid int) []string { return strings.Split(read(procFile(pid, "environ")), "\x00") }

// Namespace returns a text such as net:[4026531840], which all processes of that namespace share.
func Namespace(pid int, kind string) string {
	name, _ := os.Readlink(procFile(pid, "ns/"+kind))
	return name
}

// Activity returns a text that changes while a process reads or writes.
func Activity(pid int) string {
	if io := read(procFile(pid, "io")); io != "" {
		return io
	}
	return read(procFile(pid, "stat")) // this kernel does not count I/O
}

// Effort is what a process has done since its start.
type Effort struct {
	Ticks        int64 // of processor time
	DiskBytes    int64
	WaitsForDisk bool // now
}

// OOMScore returns the oom_score_adj of a process.
func OOMScore(pid int) int {
	score, _ := strconv.Atoi(strings.TrimSpace(read(procFile(pid, "oom_score_adj"))))
	return score
}

// KillPending reports whether the process has got SIGKILL.
func KillPending(pid int) bool {
	var signals uint64
	_, mask, _ := strings.Cut(read(procFile(pid, "status")), "\nShdPnd:")
	_, _ = fmt.Sscanf(mask, "%x", &signals)
	return signals&(1<<(syscall.SIGKILL-1)) != 0
}

// Cgroups returns the paths of a process's cgroups by their controllers. That of version 2 has the key "".
func Cgroups(pid int) (map[string]string, error) {
	p, err := find(pid)
	if err != nil {
		return nil, err
	}
	cgroups, err := p.Cgroups()
	paths := map[string]string{}
	for _, c := range cgroups {
		if len(c.Controllers) == 0 {
			paths[""] = c.Path
		}
		for _, name := range c.Controllers {
			paths[name] = c.Path
		}
	}
	return paths, err
}

func find(pid int) (procfs.Proc, error) {
	if pid == Self {
		return procfs.Self()
	}
	return procfs.NewProc(pid)
}
