//go:build linux

package integration

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// With these arguments, the test program becomes another program that lacks system calls: lacking ERRNO,CALL,… PROGRAM ARG…
const lacking = "lacking"

func init() {
	if len(os.Args) < 4 || os.Args[1] != lacking {
		return
	}
	var numbers []uint32
	for word := range strings.SplitSeq(os.Args[2], ",") {
		numbers = append(numbers, 0)
		_, _ = fmt.Sscan(word, &numbers[len(numbers)-1])
	}
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}}
	for _, call := range numbers[1:] {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1}, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | numbers[0]})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		panic(errno)
	}
	_ = unix.Dup3(0, 100, 0) // a file that apps must not inherit
	panic(syscall.Exec(os.Args[3], os.Args[3:], os.Environ()))
}

// beginWithout starts regent with system calls that fail.
func (g *guarded) beginWithout(errno syscall.Errno, calls []int, args ...string) *rig.Process {
	var list strings.Builder
	list.WriteString(fmt.Sprint(int(errno)))
	for _, call := range calls {
		list.WriteString(fmt.Sprint(",", call))
	}
	self, _ := os.Executable()
	return rig.Start(g.T, g.Command(self, append([]string{lacking, list.String(), g.nodes["node2@lxw"].Cmd.Path}, args...)...))
}

// newGuardedWithout is like newGuarded, but node1 lacks system calls.
func newGuardedWithout(t *testing.T, errno syscall.Errno, calls ...int) *guarded {
	g := &guarded{host: newHost(t), nodes: map[string]*rig.Process{}}
	g.Write("tree.sh", tree)
	g.Write("pids", "")
	one := strings.ReplaceAll(threeOnes, "timeout: 2s", "timeout: 0s")
	g.clients = g.Configure("three.yaml", one+fmt.Sprintf("\napps: {myapp: {command: [sh, tree.sh], dir: %q, stop: {timeout: 200ms}}}", g.Dir), three...)
	g.boot("node2@lxw")
	g.boot("node3@lxw")
	g.nodes["node1@lxw"] = g.beginWithout(errno, calls, "node", "--sname", "node1@lxw", "--config", "three.yaml", "--data", "data-node1", "--start", "myapp")
	t.Cleanup(g.sweep)
	g.runsOn("node1@lxw")
	g.Ready(g.clients, "myapp")
	return g
}

func TestWardensWorkOnAnOlderKernel(t *testing.T) {
	t.Parallel()
	for errno, calls := range map[syscall.Errno][]int{
		syscall.ENOSYS: {unix.SYS_PIDFD_OPEN, unix.SYS_PIDFD_SEND_SIGNAL, unix.SYS_CLONE3, unix.SYS_CLOSE_RANGE},
		syscall.EPERM:  {unix.SYS_PIDFD_OPEN},
	} {
		t.Run(unix.ErrnoName(errno), func(t *testing.T) {
			t.Parallel()
			g := newGuardedWithout(t, errno, calls...)
			candidate := g.beginWithout(errno, calls, "run", "--server", g.clients["node2@lxw"], "job", "--lease", "8s", "--", "env", "REGENT_NODE=run", "sh", "tree.sh")
			command := watch(t, g.runsOn("run")...)
			candidate.Kill()
			command.all(t)

			old, node := g.pids("node1@lxw"), g.nodes["node1@lxw"]
			if file, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/100", old[0])); err == nil {
				t.Errorf("the app has inherited %s", file)
			}
			w := watch(t, old...)
			node.Says("the warden is ready")
			node.Kill()
			g.moved(old, w)
			node.Says("node and apps are gone")
		})
	}
}

func TestStatusAndDoctorReportAFailingWarden(t *testing.T) {
	t.Parallel()
	g := newGuardedWithout(t, syscall.ENOSYS, unix.SYS_TIMERFD_CREATE)
	server := "--server=" + g.clients["node2@lxw"]
	wait.For(t, "the status names the warden", func() bool {
		return strings.Contains(g.Run("status", "--check", server).Out, "the warden of node1@lxw keeps failing")
	})
	if out := g.Run("doctor", server).Out; !strings.Contains(out, "keeps failing on node1@lxw") || strings.Contains(out, "can kill everything") {
		t.Error(out)
	}
	g.nodes["node1@lxw"].Terminate() // a kill would leave the app's processes alive
}
