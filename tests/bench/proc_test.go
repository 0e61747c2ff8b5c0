//go:build linux

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/internal/rig"
)

func pidsOf(nodes []*node) (pids []int) {
	for _, n := range nodes {
		pids = append(pids, n.cmd.Process.Pid)
	}
	return pids
}

func childrenOf(parent int) (pids []int) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		if pid, _ := strconv.Atoi(filepath.Base(dir)); int(procSum([]int{pid}, "status", "PPid:")) == parent {
			pids = append(pids, pid)
		}
	}
	return pids
}

// family returns a process with all its descendants, such as the warden and the helpers. It lists the apps apart.
func family(pid int) (own, apps []int) {
	if program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); filepath.Base(program) == "stamp" {
		return nil, []int{pid}
	}
	own = []int{pid}
	for _, child := range childrenOf(pid) {
		more, moreApps := family(child)
		own, apps = append(own, more...), append(apps, moreApps...)
	}
	return own, apps
}

// procSum adds up a field of the files /proc/PID/FILE. A missing field counts as 0.
func procSum(pids []int, file, field string) (sum float64) {
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
		_, after, _ := strings.Cut(string(text), "\n"+field)
		var n int64
		_, _ = fmt.Sscan(after, &n)
		sum += float64(n)
	}
	return sum
}

func megabytes(pids []int, field string) float64 {
	return procSum(pids, "smaps_rollup", field) * 1024 / 1e6
}

// cpuTime returns the CPU time of these processes.
func cpuTime(t *testing.T, pids []int) (sum time.Duration) {
	t.Helper()
	for _, pid := range pids {
		var used unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &used); err != nil { // the clock of clock_getcpuclockid(3)
			t.Fatalf("process %d has ended: %v", pid, err)
		}
		sum += time.Duration(used.Nano())
	}
	return sum
}

// giveCores binds each group of processes to another core. New threads and children inherit that.
func giveCores(t *testing.T, groups ...[]int) {
	t.Helper()
	var free unix.CPUSet
	if rig.Check(t, unix.SchedGetaffinity(0, &free)); free.Count() < len(groups) {
		t.Fatalf("this needs %d cores", len(groups))
	}
	core := 0
	for _, pids := range groups {
		for !free.IsSet(core) {
			core++
		}
		var only unix.CPUSet
		only.Set(core)
		free.Clear(core)
		for _, pid := range pids {
			threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
			rig.Check(t, err)
			for _, thread := range threads {
				id, _ := strconv.Atoi(thread.Name())
				if err := unix.SchedSetaffinity(id, &only); err != unix.ESRCH { // a thread may have ended
					rig.Check(t, err)
				}
			}
		}
	}
}

// endOf reports when a process ends.
func endOf(t *testing.T, pid int) <-chan time.Time {
	t.Helper()
	fd, err := unix.PidfdOpen(pid, 0)
	rig.Check(t, err)
	ended := make(chan time.Time, 1)
	go func() {
		for err := error(unix.EINTR); err == unix.EINTR; {
			_, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, -1)
		}
		ended <- time.Now()
		_ = unix.Close(fd)
	}()
	return ended
}
