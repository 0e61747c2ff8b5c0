package osproc

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// idleProcess starts a process group. id is its pid and start time, as a groups file has them.
func idleProcess(t *testing.T) (p *os.Process, id string, end func()) {
	t.Helper()
	cmd := exec.Command("sleep", "1000")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	end = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	t.Cleanup(end)
	found, err := samehost.Find(cmd.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	return cmd.Process, fmt.Sprint(found.PID, found.StartTime), end
}

// pendingCleanup writes a groups file with these lines, and a cleanup file for the app "web".
func pendingCleanup(t *testing.T, node, lines string, order samehost.CleanupOrder) *Cleanup {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "groups")
	c := &Cleanup{
		App: "web", Command: Command{App: config.App{Command: []string{"true"}}}, Timeout: time.Minute, Order: order, GroupsFile: filepath.Join(dir, "run"),
		Save: func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) },
	}
	if err := cmp.Or(os.Mkdir(dir, 0o700), c.Save(c.GroupsFile, []byte("regent groups 2 "+node+"\ncleanups\n"+lines)), c.save(run.Start{App: c.App})); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestBootDoesNotCleanUpBesideASurvivor(t *testing.T) {
	t.Parallel()
	_, node, endNode := idleProcess(t)
	endNode()
	_, app, endApp := idleProcess(t)
	c := pendingCleanup(t, node, "+ "+app+" web\n", samehost.CleanupOrder{})
	var next *Cleanup
	for _, id := range []policy.Nonce{"second", "third"} {
		dir := filepath.Dir(c.GroupsFile)
		samehost.CleanUpEarlierRuns(dir, slog.New(slog.DiscardHandler))
		groups, err := samehost.CreateGroups(dir, id)
		if err != nil {
			t.Fatal(err)
		}
		groups.RemoveEarlierRuns()
		_ = groups.Close()
		next = &Cleanup{App: c.App, Command: c.Command, Timeout: c.Timeout, GroupsFile: groups.Path(), Save: c.Save}
		if failure, retry := next.Failure(), next.Retry(); failure == nil || retry == nil || !c.file().Exists() {
			t.Fatalf("the app lives: pending = %v, failure = %v, retry = %v", c.file().Exists(), failure, retry)
		}
	}
	if err := (&Cleanup{App: "other", GroupsFile: next.GroupsFile}).Failure(); err != nil {
		t.Errorf("another app: %v", err)
	}
	endApp()
	waitWhile(c.file().Exists) // the cleanup needs no reset
	if err := cmp.Or(next.Failure(), next.Retry()); err != nil {
		t.Errorf("the app is gone: %v", err)
	}
}

// One thread that waits for a hung disk keeps a killed node in the process table.
func TestCleanupDoesNotWaitForAStuckNode(t *testing.T) {
	t.Parallel()
	freezer, err := os.MkdirTemp("/sys/fs/cgroup/freezer", "regent-test-")
	if err != nil {
		t.Skipf("SKIPPED: needs cgroups of version 1: %v", err)
	}
	t.Cleanup(func() { _ = os.Remove(freezer) })
	set := func(file string, value any) {
		if err := os.WriteFile(filepath.Join(freezer, file), fmt.Append(nil, value), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	process, node, _ := idleProcess(t)
	defer set("freezer.state", "THAWED")
	set("cgroup.procs", process.Pid)
	waitWhile(func() bool {
		set("freezer.state", "FROZEN")
		state, _ := os.ReadFile(freezer + "/freezer.state")
		return string(state) != "FROZEN\n"
	})
	cleansUp := func(order samehost.CleanupOrder) bool {
		c := pendingCleanup(t, node, "", order)
		return samehost.CleanUpAfterNode(c.GroupsFile, 0, slog.New(slog.DiscardHandler)) && c.Failure() == nil
	}
	if cleansUp(samehost.CleanupOrder{}) {
		t.Error("the cleanup ran while the node could still start the app")
	}
	_ = process.Kill()
	if !cleansUp(samehost.CleanupOrder{}) {
		t.Error("the cleanup of a command did not run")
	}
	if cleansUp(samehost.CleanupOrder{InNode: true}) {
		t.Error("the cleanup of an app in Go ran while its process existed")
	}
}

// After a hang of the disk, a cleanup that counts as failed may still succeed and remove its file.
func TestRetryAfterALateSuccessKnowsTheInstance(t *testing.T) {
	t.Parallel()
	c := pendingCleanup(t, "0 0", "", samehost.CleanupOrder{})
	if err := c.run(run.Start{App: c.App, Node: "n1@a", Epoch: 7}, samehost.CleanupOptions{}); err != nil {
		t.Fatal(err)
	}
	c.Command.Command = []string{"sh", "-c", `test "$REGENT_NODE $REGENT_EPOCH" = "n1@a 7"`}
	save := c.Save
	c.Save = func(path string, data []byte) error {
		if c.saving.TryLock() {
			t.Error("the retry does not wait for an abandoned cleanup")
		}
		return save(path, data)
	}
	if err := c.Retry(); err != nil {
		t.Error(err)
	}
}

func TestCleanupFileThatIsWrittenTooLateIsRemoved(t *testing.T) {
	t.Parallel()
	c := pendingCleanup(t, "0 0", "", samehost.CleanupOrder{})
	save, hangs, repaired := c.Save, make(chan struct{}), make(chan struct{})
	c.Save = func(path string, data []byte) error { close(hangs); <-repaired; return save(path, data) }
	r := shell("true")
	r.Cleanup = c
	i := r.Start(run.Start{App: c.App})
	<-hangs
	i.Kill(nil)
	if e := i.Result(); e.Started {
		t.Errorf("it ended with %+v", e)
	}
	close(repaired)
	c.saving.Lock() // as the next start does
	defer c.saving.Unlock()
	if c.file().Exists() {
		t.Error("a cleanup is pending for an instance that never ran")
	}
}

// After a kill, a hang of the node between two cleanups of a group must not delay the second cleanup.
func TestCleanupIsDetachedBeforeItsTurn(t *testing.T) {
	t.Parallel()
	_, later, endLater := idleProcess(t)
	c := pendingCleanup(t, "0 0", "+ "+later+" later\n", samehost.CleanupOrder{After: []policy.App{"later"}, Wait: time.Minute})
	r := shell("exec sleep 1000")
	r.Cleanup = c
	i := r.Start(run.Start{App: c.App})
	<-i.Started()
	i.Kill(nil)
	select {
	case <-i.Detached():
	case <-time.After(time.Minute):
		t.Error("the cleanup still needs the node")
	}
	select {
	case <-i.Done():
		t.Error("the cleanup did not wait for the later member")
	case <-time.After(300 * time.Millisecond):
	}
	endLater()
	if err := i.Result().CleanupErr; err != nil || c.file().Exists() {
		t.Errorf("pending = %v, failure = %v", c.file().Exists(), err)
	}
}
