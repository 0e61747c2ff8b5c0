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
	f.followMark()
	if !slices.Equal(f.pids(), subprocesses{orphan}) {
		t.Errorf("after an exec, the family is %v, and not only the daemon %d", f.pids(), orphan)
	}
}
