package samehost

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestRelaxedTimersStayInThisProcess(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: needs root")
	}
	const slack = 10 * time.Millisecond
	usual, relaxed := strconv.Itoa(usualSlack), strconv.Itoa(int(slack))
	hasThreadWith := func(value string) bool {
		threads, _ := os.ReadDir("/proc/self/task")
		return slices.ContainsFunc(threads, func(id os.DirEntry) bool { return readText("/proc/"+id.Name()+"/timerslack_ns") == value })
	}
	// A thread that begins during the call may inherit the old value. A later call finds that thread.
	relax := func(slack time.Duration, old string) {
		t.Helper()
		for range 5 {
			if RelaxTimers(slack); !hasThreadWith(old) {
				return
			}
		}
		t.Errorf("after RelaxTimers(%v), a thread still has the slack %s", slack, old)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own := func() string { return readText("/proc/" + strconv.Itoa(syscall.Gettid()) + "/timerslack_ns") }

	relax(slack, usual)
	var inherited []byte
	OwnChild(func() int {
		RelaxTimers(slack)
		inherited, _ = exec.Command("cat", "/proc/self/timerslack_ns").Output()
		return 0
	})
	if got := strings.TrimSpace(string(inherited)); got != usual {
		t.Errorf("a child has the slack %q, want %s", got, usual)
	}
	if got := own(); got != relaxed {
		t.Errorf("the thread that has started a child has the slack %q, want %s", got, relaxed)
	}
	relax(0, relaxed)
}
