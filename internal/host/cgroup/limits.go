package cgroup

// How are memory, processors and tasks limited? Each has a controller in the kernel. A controller
// is either in the one tree of cgroups version 2, or in a tree of version 1. In each tree the processes
// get a cgroup with the same name, below the cgroup in which this process was started.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/lazy"
)

// Controller is the kernel's name for what enforces one kind of limit.
type Controller string

// The controllers.
const (
	Memory   Controller = "memory"
	CPU      Controller = "cpu"
	Tasks    Controller = "pids"
	version2 Controller = "" // stands for the tree of version 2
)

// Limits has 0 for no limit.
type Limits struct {
	Memory int64   // bytes
	CPU    float64 // processors
	Tasks  int     // processes and threads
}

func (l Limits) controllers() []Controller {
	needed := map[Controller]bool{Memory: l.Memory > 0, CPU: l.CPU > 0, Tasks: l.Tasks > 0}
	return slices.DeleteFunc([]Controller{Memory, CPU, Tasks}, func(c Controller) bool { return !needed[c] })
}

// enable gives the controller to the children of a cgroup of version 2.
func (c Controller) enable(d Dir) error {
	switch {
	case c.inVersion1():
		return nil
	case !slices.Contains(strings.Fields(d.read("cgroup.controllers")), string(c)):
		return fmt.Errorf("the node's cgroup has no %s controller", c)
	case d.occupied():
		return errors.New("other processes share the node's cgroup")
	}
	return d.write("cgroup.subtree_control", "+"+c)
}

// Limiter has the cgroups that limit a set of processes. Without limits its methods do nothing.
type Limiter struct {
	Limits Limits
	Name   string // PARENT/CHILD, below the home of each tree

	// FavorsLeaf reports whether this process needs more CPU than the limited ones. It is asked only for a limit on the CPU.
	FavorsLeaf func() bool
	// Explain words the failure of a controller.
	Explain func(Controller, error) error
}

// LimiterName returns the Name of the Limiter that goes with a grandchild of Home.
func (d Dir) LimiterName() string { return filepath.Join(d.Parent().Name(), d.Name()) }

func (l Limiter) dir(c Controller) Dir { return c.home().Child(l.Name) }

// Create makes the cgroups and sets their limits, except that on tasks. Call Remove even after an error.
func (l Limiter) Create() error { return l.forEach(l.create) }

// Add moves a process into the cgroups.
func (l Limiter) Add(pid int) error {
	return l.forEach(func(c Controller) error { return l.dir(c).Add(pid) })
}

func (l Limiter) forEach(do func(Controller) error) error {
	for _, c := range l.Limits.controllers() {
		if err := do(c); err != nil {
			return l.Explain(c, err)
		}
	}
	return nil
}

func (l Limiter) create(c Controller) error {
	if c.home() == "" {
		return errors.New("cgroups are not mounted")
	}
	dir := l.dir(c)
	if err := os.MkdirAll(string(dir), 0o755); err != nil {
		return err
	}
	for _, above := range []Dir{c.home(), dir.Parent()} {
		if err := c.enable(above); err != nil {
			return err
		}
	}
	// Go and Java read their limits from these directories, also when they run as another user.
	for _, d := range []Dir{dir.Parent(), dir} {
		if err := os.Chmod(string(d), 0o755); err != nil {
			return err
		}
	}
	if c == CPU && !c.inVersion1() && l.FavorsLeaf() { // between cgroups, the priority of a process counts for nothing
		_ = c.home().Child(LeafName).write("cpu.weight", 1000)
	}
	for _, s := range l.Limits.settings(c) {
		err := dir.write(s.file, s.value)
		if s.optional && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type setting struct {
	file     string
	value    int64
	optional bool // the file is missing if the kernel lacks the feature
}

// cpuPeriod is the kernel's default period for a limit of the processor time, in microseconds.
const cpuPeriod = 100_000

func (l Limits) settings(c Controller) []setting {
	quota := int64(l.CPU*cpuPeriod + 0.5)
	switch {
	case c == Memory && c.inVersion1():
		return []setting{
			{"memory.limit_in_bytes", l.Memory, false},
			{"memory.memsw.limit_in_bytes", l.Memory, true},
			{"memory.swappiness", 0, true},
			{"memory.oom_control", 0, true}, // it is inherited, and could make the processes hang at their limit
		}
	case c == Memory:
		return []setting{{"memory.max", l.Memory, false}, {"memory.swap.max", 0, true}}
	case c == CPU && c.inVersion1():
		return []setting{{"cpu.cfs_quota_us", quota, false}}
	case c == CPU:
		return []setting{{"cpu.max", quota, false}}
	}
	return nil
}

// TasksDir returns the cgroup for LimitTasks. The limited process calls that itself, because it
// must create its own threads before the limit applies.
func (l Limiter) TasksDir() Dir { return l.dir(Tasks) }

// LimitTasks limits the processes and threads in the cgroup.
func (d Dir) LimitTasks(n int) error { return d.write("pids.max", n) }

var oomKills = lazy.Compile(`(?m)^oom_kill [1-9]`)

// OutOfMemory reports whether the kernel has killed one of the processes for lack of memory.
func (l Limiter) OutOfMemory() bool {
	counts := "memory.events"
	if Memory.inVersion1() {
		counts = "memory.oom_control"
	}
	return l.Limits.Memory != 0 && oomKills.MatchString(l.dir(Memory).read(counts))
}

// MemoryPressure is procinfo.MemoryPressure for the processes of the cgroup.
func (d Dir) MemoryPressure() float64 { return procinfo.ParsePressure(d.read("memory.pressure")) }

// LiftCPULimit removes the CPU limit. Call it after a kill: processes need CPU time to exit.
func (l Limiter) LiftCPULimit() {
	if l.Limits.CPU > 0 {
		liftCPULimit(l.Name)
	}
}

func liftCPULimit(name string) {
	if dir := CPU.home().Child(name); CPU.inVersion1() {
		_ = dir.write("cpu.cfs_quota_us", -1)
	} else {
		_ = dir.write("cpu.max", "max")
	}
}

// Remove removes the cgroups, if they are empty.
func (l Limiter) Remove() {
	for _, c := range l.Limits.controllers() {
		l.dir(c).Remove()
	}
}
