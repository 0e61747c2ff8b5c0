package samehost

import (
	"cmp"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestRelaxedTimersStayInThisProcess(t *testing.T) {
	if readText("/proc/"+strconv.Itoa(os.Getppid())+"/timerslack_ns") == "" {
		t.Skip("SKIPPED: needs CAP_SYS_NICE")
	}
	const slack = 10 * time.Millisecond
	usual, relaxed := strconv.Itoa(usualSlack), strconv.Itoa(int(slack))
	hasThreadWith := func(value string) bool {
		threads, _ := os.ReadDir("/proc/self/task")
		return slices.ContainsFunc(threads, func(id os.DirEntry) bool { return readText("/proc/"+id.Name()+"/timerslack_ns") == value })
	}
	// The kernel may be in the middle of making a thread, which has the old value and is in no list yet.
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
	own := func() string { return readText("/proc/" + strconv.Itoa(unix.Gettid()) + "/timerslack_ns") }

	relax(slack, usual)
	var inherited []byte
	OwnChild(func() int {
		inherited, _ = exec.Command("cat", "/proc/self/timerslack_ns").Output()
		return 0
	})
	if got := strings.TrimSpace(string(inherited)); got != usual {
		t.Errorf("a child has the slack %q, want %s", got, usual)
	}
	if got := own(); got != relaxed {
		t.Errorf("the thread that has started a child has the slack %q, want %s", got, relaxed)
	}
	OwnChild(func() int { RelaxTimers(slack); return 0 })
	if got := own(); got != usual {
		t.Errorf("after a call during a start, the thread has the slack %q, want %s", got, usual)
	}
	relax(slack, usual)
	relax(0, relaxed)

	header, rights := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	err := unix.Capget(&header, &rights[0])
	fewer := rights
	fewer[0].Effective &^= 1 << unix.CAP_SYS_NICE
	if err := cmp.Or(err, unix.Capset(&header, &fewer[0])); err != nil { // only for this thread
		t.Fatal(err)
	}
	RelaxTimers(slack)
	OwnChild(func() int { return 0 })
	if err := unix.Capset(&header, &rights[0]); err != nil || own() != usual {
		t.Errorf("without CAP_SYS_NICE, the thread has the slack %s (%v)", own(), err)
	}
}
