//go:build linux

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// standingScript prints all that a command must not inherit.
const standingScript = `nice; cat /proc/self/oom_score_adj; ulimit -l; grep -E '^Cap(Inh|Prm|Amb)' /proc/self/status; env | grep -c ORDINARY; true`

// rights returns those of the capabilities for the protection that this test can pass on.
func rights(t *testing.T) (list []uintptr) {
	have, _ := strconv.ParseUint(procStatus(t, "self", "CapEff"), 16, 64)
	for _, right := range []uintptr{unix.CAP_IPC_LOCK, unix.CAP_SYS_NICE, unix.CAP_SYS_RESOURCE} {
		if have&(1<<right) != 0 {
			list = append(list, right)
		} else if right != unix.CAP_SYS_RESOURCE {
			t.Skip("SKIPPED: the protection needs CAP_IPC_LOCK and CAP_SYS_NICE")
		}
	}
	return list
}

// awaitProtected waits until a process has locked its program, and all its threads have a higher priority.
func awaitProtected(t *testing.T, pid int, withOOM bool) {
	t.Helper()
	wait.Seeing(t, fmt.Sprint("process ", pid, " is protected"), func() (seen string, ok bool) {
		rollup, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		oom, _ := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid))
		file, _ := strconv.Atoi(procStatus(t, pid, "RssFile"))
		shared, _ := strconv.Atoi(procStatus(t, pid, "RssShmem")) // a program on a tmpfs counts here
		ok = procStatus(t, pid, "VmLck") != "0" && file+shared > 28<<10 && (!withOOM || string(oom) == "-999\n")
		threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			priority, _ := unix.Getpriority(unix.PRIO_PROCESS, id)
			ok, seen = ok && 20-priority <= -10, fmt.Sprint(seen, " ", 20-priority)
		}
		return seen + "\n" + string(oom) + string(rollup), ok
	})
}

func TestNodeProtectsOnlyItself(t *testing.T) {
	t.Parallel()
	caps, m := rights(t), newHost(t)
	m.Write("standing.sh", "("+standingScript+") >$1.new; mv $1.new $1")
	args := m.oneApp("allow_exec: true\nlease: 140s\n", "sh standing.sh app; exec sleep 1000",
		", health: {exec: [sh, standing.sh, check], timeout: 60s}, cleanup: {command: [sh, standing.sh, cleanup], timeout: 60s}")
	m.asUser()
	want := rig.Run(t, m.Command("sh", "-c", standingScript)).Out
	begin := func(args ...string) *rig.Process {
		cmd := m.Command(m.Program, args...)
		cmd.SysProcAttr.AmbientCaps = caps
		return rig.Start(t, cmd)
	}
	isOrdinary := func(name string) {
		t.Helper()
		wait.For(t, name+" has run", func() bool { _, err := os.Stat(m.File(name)); return err == nil })
		if got := m.Read(name); got != want {
			t.Errorf("%s has\n%swant\n%s", name, got, want)
		}
	}
	node := begin(args...)
	isOrdinary("app")
	isOrdinary("check")
	m.Must("rpc", "node1@lxw", "exec", `{"command": ["sh", "standing.sh", "exec"]}`)
	isOrdinary("exec")
	candidate := begin("run", "job", "--lease", "8s", "--", "sh", "-c", "sh standing.sh job; exec sleep 1000")
	isOrdinary("job")
	for _, pid := range []int{node.PID, childrenOf(node.PID, "regent-warden")[0], candidate.PID, childrenOf(candidate.PID, "regent-run-warden")[0]} {
		awaitProtected(t, pid, len(caps) == 3)
	}
	if out := m.Run("doctor").Out; strings.Contains(out, "not locked") || strings.Contains(out, "take the processor") {
		t.Errorf("doctor says:\n%s", out)
	}
	candidate.Terminate()
	node.Terminate()
	isOrdinary("cleanup")

	m.Begin(args...)
	m.doctorSays(0, []string{"warning  protection: the memory of node1@lxw is not locked", "OOM killer", "take the processor", "AmbientCapabilities="})
}

// The kernel is told to evict all that it can. The node's cgroup has its own copy of the program.
func TestProgramStaysInMemory(t *testing.T) {
	t.Parallel()
	rights(t)
	m := newHost(t)
	own, _ := os.ReadFile("/proc/self/cgroup")
	_, path, _ := strings.Cut(string(own), ":memory:")
	path, _, _ = strings.Cut(path, "\n")
	cgroup, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup/memory", path), "evict-")
	if err != nil {
		t.Skipf("SKIPPED: needs cgroups of version 1: %v", err)
	}
	t.Cleanup(func() { wait.For(t, "the cgroup is removed", func() bool { return syscall.Rmdir(cgroup) == nil }) })
	onDisk, err := os.MkdirTemp(filepath.Dir(m.Program), "evict-") // the test's directory may be on a tmpfs, where nothing is evicted
	rig.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(onDisk) })
	args := m.oneApp("", "exec sleep 1000", "")
	const enter = `echo $$ >"$0/cgroup.procs" && own=$2/regent && cat "$1" >"$own" && chmod +x "$own" && sync "$own" && shift 2 && exec "$own" "$@"`
	node := rig.Start(t, m.Command("sh", append([]string{"-c", enter, cgroup, m.Program, onDisk}, args...)...))
	app := m.awaitStart(1)
	awaitProtected(t, node.PID, false)
	rig.Check(t, os.WriteFile(cgroup+"/memory.force_empty", []byte("0"), 0))
	if file, _ := strconv.Atoi(procStatus(t, node.PID, "RssFile")); file < 28<<10 || !alive(app) {
		t.Errorf("%d kB of the program are left; the app is alive: %t", file, alive(app))
	}
	node.Terminate()
}
