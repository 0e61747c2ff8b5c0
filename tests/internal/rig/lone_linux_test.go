package rig

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

func TestLockOfAFrozenCopyShowsItsThaw(t *testing.T) {
	root := "/sys/fs/cgroup"
	if _, err := os.Stat(root + "/unified"); err == nil {
		root += "/unified"
	}
	cgroup, err := os.MkdirTemp(root, "regent-lone-")
	if err != nil {
		t.Skip("SKIPPED: needs a cgroup:", err)
	}
	defer os.Remove(cgroup)
	lock := filepath.Join(t.TempDir(), "lock")
	says := func(file, text string) func() bool {
		return func() bool {
			got, _ := os.ReadFile(file)
			return strings.Contains(string(got), text)
		}
	}
	succeed := func() error { return exec.Command("sh", "-c", TakeLock+"\ntake_lock $0", lock).Run() }
	freeze := func(value string) {
		Check(t, os.WriteFile(cgroup+"/cgroup.freeze", []byte(value), 0o600))
		wait.For(t, "the cgroup has followed", says(cgroup+"/cgroup.events", "frozen "+value))
	}

	old := exec.Command("sh", "-c", TakeLock+"\necho $$ >$1/cgroup.procs; take_lock $0; exec sleep 1000", lock, cgroup)
	Check(t, old.Start())
	kill := func() { _, _ = old.Process.Kill(), old.Wait() }
	defer kill()
	wait.For(t, "the first copy has the lock", says(lock, filepath.Base(cgroup)+"\n"))
	if succeed() == nil {
		t.Fatal("a second copy got the lock of one that runs")
	}

	freeze("1")
	Check(t, succeed())
	aside, _ := filepath.Glob(lock + ".*.aside")
	if len(aside) != 1 || holderRuns(aside[0]) {
		t.Fatalf("want one moved lock whose holder stands still: %v", aside)
	}
	freeze("0")
	wait.For(t, "the thaw shows", func() bool { return holderRuns(aside[0]) })
	if kill(); holderRuns(aside[0]) {
		t.Error("a dead copy runs")
	}
}
