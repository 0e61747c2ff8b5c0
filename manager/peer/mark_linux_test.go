package peer

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/local/samehost"
)

// forker starts a shell. Each call of fork() makes it start a process, and returns that one's ID.
func forker(t *testing.T, script string) (fork func() int) {
	cmd := exec.Command("sh", "-c", "while read line; do "+script+"; done")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, _ := cmd.StdinPipe() // Start fails too
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	return func() (pid int) {
		_, _ = io.WriteString(in, "\n") // the answer would be missing
		if _, err := fmt.Fscanln(out, &pid); err != nil {
			t.Fatal(err)
		}
		return pid
	}
}

func TestTheMarkFindsOnlyWhatAFunctionMayHaveStarted(t *testing.T) {
	const child, daemon = `sleep 1000 & echo $!`, `pid=$(sleep 1000 >/dev/null & echo $!); echo $pid`
	f := family{program: os.Getpid(), marked: marked{mark: markProgram()}}
	older := forker(t, child)
	time.Sleep(30 * time.Millisecond) // the start of a process is known to 10 ms
	f.begin()
	ofOlder := older()
	orphan := forker(t, daemon)()
	ownChild := forker(t, child)()
	unmarked := forker(t, `pid=$(bash -c 'ulimit -Sx hard; sleep 1000 >/dev/null & echo $!'); echo $pid`)()

	f.followMark()
	for _, c := range []struct {
		name    string
		pid     int
		isFound bool
	}{{"a daemon", orphan, true}, {"a grandchild", ownChild, true}, {"the child of an older process", ofOlder, false}, {"a stranger", unmarked, false}} {
		if slices.Contains(f.pids(), c.pid) != c.isFound {
			t.Errorf("%s has the ID %d, and the family is %v", c.name, c.pid, f.pids())
		}
	}

	f.seen = nil
	f.isReplaced = true
	var marking unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_LOCKS, &marking)                                                                 // can't fail for this resource
	if err := unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: marking.Cur + 1, Max: marking.Max}); err != nil { // as the new program does
		t.Fatal(err)
	}
	defer func() { _ = unix.Setrlimit(unix.RLIMIT_LOCKS, &marking) }()
	f.followMark()
	if !slices.Equal(f.pids(), subprocesses{orphan}) {
		t.Errorf("after an exec, the family is %v, and not only the daemon %d", f.pids(), orphan)
	}
}

// This process plays the new program, which still has the trail.
func TestAnExecEndsASubprocessThatNoLookHasSeen(t *testing.T) {
	const child = `sleep 1000 & echo $!`
	trail, inode, nodesEnd, err := newTrail()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = trail.Close(), nodesEnd.Close() }()
	f := family{program: os.Getpid(), trail: inode, marked: marked{mark: markProgram()}}
	older := forker(t, child)
	time.Sleep(30 * time.Millisecond) // the start of a process is known to 10 ms
	f.begin()
	ofOlder, ofFunction := older(), forker(t, child)()

	f.end(nodesEnd)
	for pid, mustLive := range map[int]bool{ofOlder: true, ofFunction: false} {
		if p, err := samehost.Find(pid); (err == nil && !p.Gone()) != mustLive {
			t.Errorf("process %d must live: %t, and has the state %q", pid, mustLive, p.State)
		}
	}
}
