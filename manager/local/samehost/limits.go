package samehost

// How are an app's memory, processors and tasks limited? Each has a controller in the kernel. A controller
// is either in the one tree of cgroups version 2, or in a tree of version 1. In each tree the instance
// gets a cgroup with the same name, below the cgroup in which the node was started.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
)

type controller string

const (
	memory   controller = "memory"
	cpu      controller = "cpu"
	pids     controller = "pids"
	version2 controller = "" // stands for the tree of version 2
)

// limitKeys has the configuration key that each controller enforces.
var limitKeys = map[controller]string{memory: "limits.memory", cpu: "limits.cpu", pids: "limits.tasks"}

// nodeLeaf is the cgroup for the node's own process. See MakeRoomForLimits.
const nodeLeaf = "regent-node"

// controlLeaf is the cgroup in which systemd runs ExecStopPost, if the service has Delegate=yes.
const controlLeaf = ".control"

// homes returns the directory of the cgroup in which the node was started, for each mounted tree.
var homes = sync.OnceValue(func() map[controller]string {
	own, _ := procinfo.Cgroups(procinfo.Self)
	return findHomes(procinfo.Mounts(procinfo.Self), own)
})

// FindCgroupTrees does in advance what the first kill of a cgroup would have to do.
func FindCgroupTrees() { homes() }

func findHomes(mounts []procinfo.Mount, own map[string]string) map[controller]string {
	found := map[controller]string{}
	for _, m := range mounts {
		names := m.Options
		if m.Type == "cgroup2" {
			names = string(version2)
		} else if m.Type != "cgroup" {
			continue
		}
		for name := range strings.SplitSeq(names, ",") {
			if path, ok := own[name]; ok && found[controller(name)] == "" {
				path = strings.TrimSuffix(path, "/"+controlLeaf)
				path = strings.TrimSuffix(path, "/"+nodeLeaf) + "/"
				found[controller(name)] = filepath.Join(m.Path, strings.TrimPrefix(path, m.Root+"/")) // a container sees a part of the tree
			}
		}
	}
	return found
}

func (c controller) inVersion1() bool { return homes()[c] != "" }

func (c controller) home() string { return cmp.Or(homes()[c], homes()[version2]) }

func controllersFor(l policy.Limits) []controller {
	needed := map[controller]bool{memory: l.Memory > 0, cpu: l.CPU > 0, pids: l.Tasks > 0}
	return slices.DeleteFunc([]controller{memory, cpu, pids}, func(c controller) bool { return !needed[c] })
}

// MakeRoomForLimits moves this process into a child of its cgroup, if these limits need that. In
// version 2, a cgroup that has processes can't limit its children. Call it before the node starts
// other processes. After a failure, Limiter.Create fails too, and reports it.
func MakeRoomForLimits(l policy.Limits) {
	for _, c := range controllersFor(l) {
		if home := c.home(); home != "" && !c.inVersion1() && occupied(home) {
			moveToLeaf(home)
		}
	}
}

// moveToLeaf also moves process 1 of a container, if that has started the node, and nothing else runs beside them.
func moveToLeaf(home string) {
	leaf := filepath.Join(home, nodeLeaf, "cgroup.procs")
	_ = os.Mkdir(filepath.Dir(leaf), 0o755)
	_ = writeValue(leaf, os.Getpid())
	if os.Getppid() == 1 && strings.TrimSpace(readText(filepath.Join(home, "cgroup.procs"))) == "1" {
		_ = writeValue(leaf, 1)
	}
}

// MakeRoomForRestart undoes MakeRoomForLimits when a dead node's apps are gone, but its warden still runs. systemd can start no
// process in a cgroup that limits its children (219/CGROUP). The kernel refuses this while another node has limits there.
func MakeRoomForRestart(id policy.Nonce) {
	own, _ := procinfo.Cgroups(procinfo.Self)
	if strings.HasSuffix(own[string(version2)], "/"+nodeLeaf) && version2.home() != "" {
		RemoveCgroups(id)
		file := filepath.Join(version2.home(), "cgroup.subtree_control")
		for c := range strings.FieldsSeq(readText(file)) {
			_ = writeValue(file, "-"+c)
		}
	}
}

// occupied reports whether a cgroup contains processes, which in version 2 keeps it from limiting its
// children. The root cgroup is exempt from that rule, and is recognized by having no file cgroup.type.
func occupied(dir string) bool {
	return readText(filepath.Join(dir, "cgroup.type")) != "" && readText(filepath.Join(dir, "cgroup.procs")) != ""
}

// enable gives the controller to the children of a cgroup of version 2.
func (c controller) enable(dir string) error {
	switch {
	case c.inVersion1():
		return nil
	case !slices.Contains(strings.Fields(readText(filepath.Join(dir, "cgroup.controllers"))), string(c)):
		return fmt.Errorf("the node's cgroup has no %s controller", c)
	case occupied(dir):
		return errors.New("other processes share the node's cgroup")
	}
	return writeValue(filepath.Join(dir, "cgroup.subtree_control"), "+"+c)
}

// Limiter has the cgroups that limit one instance. Without limits its methods do nothing.
type Limiter struct {
	limits policy.Limits
	name   string // regent-ID/NUMBER
}

// NewLimiter chooses the name of an instance's cgroups; Create makes them. The Nonce identifies this run
// of the node. The instance's Cgroup may be empty.
func NewLimiter(l policy.Limits, id policy.Nonce, instance Cgroup) Limiter {
	if instance == "" {
		return Limiter{l, filepath.Join(cgroupPrefix+string(id), fmt.Sprint(cgroupCount.Add(1)))}
	}
	return Limiter{l, instance.name()}
}

func (c Cgroup) name() string {
	return filepath.Join(filepath.Base(filepath.Dir(string(c))), filepath.Base(string(c)))
}

func (l Limiter) file(c controller, name string) string { return filepath.Join(c.home(), l.name, name) }

// Create makes the cgroups and sets their limits, except the one in TasksFile. Call Remove even after an error.
func (l Limiter) Create() error { return l.forEach(l.createCgroup) }

// Add moves a process into the cgroups.
func (l Limiter) Add(pid int) error {
	return l.forEach(func(c controller) error { return writeValue(l.file(c, "cgroup.procs"), pid) })
}

func (l Limiter) forEach(do func(controller) error) error {
	for _, c := range controllersFor(l.limits) {
		if err := do(c); err != nil {
			if path, ok := errors.AsType[*fs.PathError](err); ok { // status has no room for the whole path
				path.Path = "cgroup " + filepath.Base(path.Path)
			}
			return fmt.Errorf("can't enforce %s: %w. Give the node a cgroup of its own (systemd: Delegate=yes)", limitKeys[c], err)
		}
	}
	return nil
}

// cpuPeriod is the kernel's default period for a limit of the processor time, in microseconds.
const cpuPeriod = 100_000

func (l Limiter) createCgroup(c controller) error {
	if c.home() == "" {
		return errors.New("cgroups are not mounted")
	}
	dir := l.file(c, "")
	parent := filepath.Dir(dir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	// Go and Java read their limits from these directories, also when they run as another user.
	if err := cmp.Or(c.enable(c.home()), c.enable(parent), os.Chmod(parent, 0o755), os.Chmod(dir, 0o755)); err != nil {
		return err
	}
	set := func(file string, value int64) error { return writeValue(l.file(c, file), value) }
	optional := func(file string, value int64) error { // the file is missing if the kernel lacks the feature
		if err := set(file, value); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	switch bytes, quota := int64(l.limits.Memory), int64(l.limits.CPU*cpuPeriod+0.5); {
	case c == memory && c.inVersion1(): // oom_control is inherited, and could make the app hang at its limit
		return cmp.Or(set("memory.limit_in_bytes", bytes), optional("memory.memsw.limit_in_bytes", bytes),
			optional("memory.swappiness", 0), optional("memory.oom_control", 0))
	case c == memory:
		return cmp.Or(set("memory.max", bytes), optional("memory.swap.max", 0))
	case c == cpu && c.inVersion1():
		return set("cpu.cfs_quota_us", quota)
	case c == cpu:
		if Protection() != nil { // between cgroups, the priority of a process counts for nothing
			_ = writeValue(filepath.Join(c.home(), nodeLeaf, "cpu.weight"), 1000)
		}
		return set("cpu.max", quota)
	}
	return nil
}

// TasksFile returns the path of pids.max, which limits processes and threads. The exec helper writes
// this file itself, because the helper must create its own threads before the limit applies.
func (l Limiter) TasksFile() string { return l.file(pids, "pids.max") }

var oomKills = regexp.MustCompile(`(?m)^oom_kill [1-9]`)

// OutOfMemory reports whether the kernel has killed a process of the instance for lack of memory.
func (l Limiter) OutOfMemory() bool {
	counts := "memory.events"
	if memory.inVersion1() {
		counts = "memory.oom_control"
	}
	return l.limits.Memory != 0 && oomKills.MatchString(readText(l.file(memory, counts)))
}

// LiftCPULimit removes the CPU limit. Call it after a kill: processes need CPU time to exit, and a
// failover waits for them.
func (l Limiter) LiftCPULimit() {
	if l.limits.CPU > 0 {
		liftCPULimit(l.name)
	}
}

func liftCPULimit(name string) {
	if cpu.inVersion1() {
		_ = writeValue(filepath.Join(cpu.home(), name, "cpu.cfs_quota_us"), -1)
	} else if cpu.home() != "" {
		_ = writeValue(filepath.Join(cpu.home(), name, "cpu.max"), "max")
	}
}

// Remove removes the cgroups, if they are empty.
func (l Limiter) Remove() { removeCgroups(l.name, controllersFor(l.limits)...) }

// RemoveCgroups removes the empty cgroups of a run of a node from all trees, and frees their marks.
func RemoveCgroups(id policy.Nonce) {
	procinfo.ReleaseMarksBelow(cgroupPrefix + string(id))
	removeCgroups(cgroupPrefix+string(id), version2, memory, cpu, pids)
}

func removeCgroups(name string, controllers ...controller) {
	for _, c := range controllers {
		if c.home() != "" {
			Cgroup(filepath.Join(c.home(), name)).Remove()
		}
	}
}

// writeValue writes to an existing file, and never creates one.
func writeValue(file string, value any) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	return cmp.Or(err, f.Close())
}
