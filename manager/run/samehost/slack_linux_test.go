package samehost

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestOnlyTheMonitorIsSlow(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: needs root")
	}
	slowThreads := func() []string {
		threads, _ := filepath.Glob("/proc/self/task/*")
		return slices.DeleteFunc(threads, func(path string) bool {
			return readText("/proc/"+filepath.Base(path)+"/timerslack_ns") != "2000000"
		})
	}
	SlowMonitor(2 * time.Millisecond)
	if slow := slowThreads(); len(slow) == 0 || slices.Contains(slow, "/proc/self/task/"+strconv.Itoa(os.Getpid())) {
		t.Errorf("slow threads: %v", slow)
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 2000000, 0, 0, 0) // as if the monitor had created this thread
	var inherited []byte
	OwnChild(func() int { inherited, _ = exec.Command("cat", "/proc/self/timerslack_ns").Output(); return 0 })
	if got := strings.TrimSpace(string(inherited)); got != strconv.Itoa(usualSlack) {
		t.Errorf("a child has the slack %q, want %d", got, usualSlack)
	}

	if SlowMonitor(0); len(slowThreads()) > 0 {
		t.Errorf("still slow: %v", slowThreads())
	}
}
