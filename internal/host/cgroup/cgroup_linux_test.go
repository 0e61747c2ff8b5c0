package cgroup

import (
	"crypto/rand"
	"os"
	"os/exec"
	"slices"
	"testing"
)

func newCgroup(t *testing.T) Dir {
	d := Home().Child("regent-test-" + rand.Text())
	if err := d.Create(0o700); err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	t.Cleanup(d.Remove)
	return d
}

func TestEmptyDirTouchesNoFileOfTheWorkingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("cgroup.procs", []byte("4711"), 0o600); err != nil {
		t.Fatal(err)
	}
	var none Dir
	if none.Add(2) == nil || len(none.Members()) > 0 || !none.Empty() || none.CanFreeze() || none.Child("a") != "" {
		t.Error("it acts like a cgroup that exists")
	}
}

func TestNoThawAllowsForbiddenChildren(t *testing.T) {
	d := newCgroup(t)
	d.ForbidChildren()
	if err := (&Containers{Dir: d}).Thaw(); err != nil {
		t.Fatal(err)
	}
	if d.Child("a").Create(0o700) == nil {
		t.Fatal("a child was created")
	}
	if n, err := d.CountDescendants(); n != 0 || err != nil {
		t.Errorf("it has %d descendants, %v", n, err)
	}
	d.AllowChildren()
	if err := d.Child("a").Create(0o700); err != nil {
		t.Fatal(err)
	}
	if n, err := d.CountDescendants(); n != 1 || err != nil || !slices.Equal(d.Descendants(), []Dir{d.Child("a")}) {
		t.Errorf("it has %d descendants, %v: %v", n, err, d.Descendants())
	}
	if _, err := d.Child("missing").CountDescendants(); !os.IsNotExist(err) {
		t.Errorf("a missing cgroup: %v", err)
	}
}

func TestEndOfAPauseThawsNoFreeze(t *testing.T) {
	d := newCgroup(t)
	if !d.CanFreeze() {
		t.Skip("SKIPPED: the kernel has no freezer")
	}
	app := exec.Command("sleep", "1000")
	if err := app.Start(); err != nil {
		t.Fatal(err)
	}
	defer app.Wait()
	defer app.Process.Kill()
	if err := d.Add(app.Process.Pid); err != nil {
		t.Fatal(err)
	}
	if _, err := Lid(d).Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := Slice(d).Freeze(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !Lid(d).Open() {
		t.Error("the pause has not ended")
	}
	if err := Slice(d).Check(); err != nil || !d.Child(boxName).reports("frozen 1") {
		t.Errorf("the freeze has ended too: %v", err)
	}
}
