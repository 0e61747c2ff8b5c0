package osproc

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

// splitCheck is a running check with two processes. The stray one has left the process group.
type splitCheck struct {
	*execChecks

	leader, stray string // process IDs
	timeOut       func() error
}

func beginSplitCheck(t *testing.T) *splitCheck {
	t.Helper()
	own, err := samehost.CreateCgroup(policy.Nonce(rand.Text()))
	if err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	r := newRig()
	r.Command.Dir, r.Pool = t.TempDir(), NewPool(0, "", func() cgroup.Dir { return own })
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	c := &splitCheck{execChecks: &execChecks{instance: t.Context(), runner: &r.Runner, busy: make(chan struct{}, 1)}}
	c.timeOut = func() error { cancel(); return <-result }
	go func() {
		result <- c.probe(ctx, []string{"sh", "-c", `setsid sh -c 'echo $PPID $$ >pids; exec sleep 1000' & wait`})
	}()
	t.Cleanup(func() {
		wait.For(t, "the check ends", func() bool { own.Kill(); return own.Empty() && len(c.busy) == 0 })
		own.Remove()
	})
	wait.For(t, "the check runs", func() (found bool) {
		text, _ := os.ReadFile(r.Command.Dir + "/pids")
		c.leader, c.stray, found = strings.Cut(string(text), " ")
		return found
	})
	return c
}

// freeze makes a process survive SIGKILL until the test ends.
func freeze(t *testing.T, pid string) {
	t.Helper()
	dir, err := os.MkdirTemp("/sys/fs/cgroup/freezer", "regent-test-")
	if err != nil {
		t.Skipf("SKIPPED: needs cgroups of version 1: %v", err)
	}
	write := func(file, text string) error { return os.WriteFile(dir+"/"+file, []byte(text), 0) }
	t.Cleanup(func() {
		_ = write("../cgroup.procs", pid) // thaws the process
		wait.For(t, "the freezer is removed", func() bool { return os.Remove(dir) == nil })
	})
	if err := cmp.Or(write("cgroup.procs", pid), write("freezer.state", "FROZEN")); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the process is frozen", func() bool {
		_ = write("freezer.state", "FROZEN") // the kernel may miss a busy process
		state, _ := os.ReadFile(dir + "/freezer.state")
		return string(state) == "FROZEN\n"
	})
}

// The freezer stands for a stray process that holds the leader with ptrace.
func TestCheckCanNotOutliveItsTimeout(t *testing.T) {
	t.Parallel()
	c := beginSplitCheck(t)
	freeze(t, c.leader)
	_ = c.timeOut()
	wait.For(t, "the stray process is killed", func() bool { return gone(atoi(t, c.stray)) })
}

// An example is "timeout 5 ls /nfs" in a script, because timeout(1) makes its own process group.
func TestStuckStrayProcessFailsLaterChecks(t *testing.T) {
	t.Parallel()
	c := beginSplitCheck(t)
	freeze(t, c.stray)
	_ = c.timeOut()
	wait.For(t, "the leader is killed", func() bool { return gone(atoi(t, c.leader)) })
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := c.probe(ctx, []string{"true"}); err == nil || errors.Is(err, policy.ErrNotChecked) {
		t.Errorf("the next check: %v", err)
	}
}

// With systemd-run or cgexec, a process leaves the app's cgroup but stays in its process group.
func TestProcessInAnotherCgroupStillCounts(t *testing.T) {
	t.Parallel()
	own, err := samehost.CreateCgroup(policy.Nonce(rand.Text()))
	if err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	other, _ := samehost.CreateCgroup(policy.Nonce(rand.Text()))
	t.Cleanup(func() {
		wait.For(t, "all end", func() bool { own.Kill(); other.Kill(); return own.Empty() && other.Empty() })
		own.Remove()
		other.Remove()
	})
	r := shell(`sh -c 'echo $$ >` + string(other) + `/cgroup.procs; trap "sleep 0.3; touch clean; exit" TERM; echo up; while :; do sleep 0.05; done' & wait`)
	r.Command.Dir, r.Pool = t.TempDir(), NewPool(0, "", func() cgroup.Dir { return own })
	i := r.up(t)
	i.Stop()
	<-i.Done()
	if _, err := os.Stat(r.Command.Dir + "/clean"); err != nil {
		t.Error("the instance has ended before this process has")
	}
}
