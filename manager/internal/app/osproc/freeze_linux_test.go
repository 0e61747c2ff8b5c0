package osproc

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/tests/kit/wait"
)

// frozenScript freezes a script whose child, in a session of its own, writes to a file all the time.
func frozenScript(t *testing.T) (r *rig, i *run.Instance, notes string) {
	dir := t.TempDir() // first, so that it is removed after the script's child has ended
	r = withCgroups(t, shell(`trap 'echo stopped >>notes; exit' TERM; setsid sh -c 'echo up; while :; do echo >>notes; sleep 0.01; done' & wait`), newID())
	r.Command.Dir = dir
	notes = filepath.Join(r.Command.Dir, "notes")
	i = r.up(t)
	if ok, _ := i.CanFreeze(); !ok {
		t.Skip("SKIPPED: the kernel has no freezer")
	}
	frozen := make(chan struct{})
	i.Freeze(func() { close(frozen) })
	select {
	case <-frozen:
	case <-i.Done():
		t.Fatalf("%+v", i.Result())
	}
	_ = os.Remove(notes) // the script may not have written it yet
	return r, i, notes
}

func exists(path string) bool { _, err := os.Stat(path); return err == nil }

func TestThawedCommandGoesOn(t *testing.T) {
	_, i, notes := frozenScript(t)
	if i.Ready() {
		t.Error("a frozen instance is ready")
	}
	i.Thaw()
	wait.For(t, "the script writes again", func() bool { return exists(notes) && i.Ready() })
	i.Stop()
	<-i.Done()
	if text, _ := os.ReadFile(notes); !strings.Contains(string(text), "stopped") {
		t.Errorf("the script got no time to stop: %+v", i.Result())
	}
}

func TestFrozenCommandEndsWithoutRunning(t *testing.T) {
	for name, end := range map[string]func(*rig, *run.Instance){
		"stop":             func(_ *rig, i *run.Instance) { i.Stop() },
		"SIGCONT and stop": func(_ *rig, i *run.Instance) { _ = unix.Kill(-i.PID(), unix.SIGCONT); i.Stop() },
		"thaw of its cgroup": func(r *rig, _ *run.Instance) {
			_ = os.WriteFile(filepath.Join(string(r.groups.all[0].Cgroup), "cgroup.freeze"), []byte("0"), 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, i, notes := frozenScript(t)
			end(r, i)
			if <-i.Done(); i.Killed() == nil || exists(notes) {
				t.Errorf("it has run again: %v; result: %+v", exists(notes), i.Result())
			}
		})
	}
}

func TestCommandWithoutACgroupIsKilledByAFreeze(t *testing.T) {
	i := shell("echo up; sleep 600").up(t)
	if ok, _ := i.CanFreeze(); ok {
		t.Error("it can be frozen")
	}
	i.Freeze(func() { t.Error("the freeze was confirmed") })
	<-i.Done()
}

// A unit has no process group of its own, so its freezer asks for the groups of all its processes.
func TestProcessThatLeavesTheCgroupIsFound(t *testing.T) {
	r := withCgroups(t, shell("sleep 600 & echo $!; echo up; wait"), newID())
	r.up(t)
	own := r.groups.all[0].Cgroup
	if err := own.CheckGroups(); err != nil {
		t.Error(err)
	}
	other := string(own.Parent().Child("other"))
	if err := errors.Join(os.Mkdir(other, 0o755), os.WriteFile(other+"/cgroup.procs", []byte(r.output.all()[0].text), 0)); err != nil {
		t.Fatal(err)
	}
	if own.CheckGroups() == nil {
		t.Error("the process was not found")
	}
}
