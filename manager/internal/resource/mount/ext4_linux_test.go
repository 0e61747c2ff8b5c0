package mount

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/regent/regent/policy/config"
)

func TestOnlyAnUncleanExt4OnSomeKernelsGetsALateWrite(t *testing.T) {
	v := volume{Mount: config.Mount{Type: "ext4"}, File: filepath.Join(t.TempDir(), "image")}
	run := func(tool string, args ...string) {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("SKIPPED: install e2fsprogs")
		}
		if out, err := exec.Command(tool, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", tool, err, out)
		}
	}
	run("/sbin/mkfs.ext4", v.File, "8M")
	if v.mayGetLateWrite("6.12.1") {
		t.Error("a clean file system must wait")
	}
	run("/sbin/debugfs", "-w", "-R", "feature needs_recovery", v.File)
	for release, want := range map[string]bool{"": true, "5.14.0-503.el9": true, "6.1.0-59-amd64": false, "6.12.1+deb12": true, "6.15.0": false, "7.0.0": false} {
		if got := v.mayGetLateWrite(release); got != want {
			t.Errorf("on %q: got %v, want %v", release, got, want)
		}
	}
}

func TestExt4StopsAtItsFirstError(t *testing.T) {
	for m, want := range map[config.Mount]string{
		{Type: "ext4"}:                                   "defaults,errors=remount-ro",
		{Type: "ext3", Options: "noatime"}:               "noatime,errors=remount-ro",
		{Type: "ext4", Options: "x-errors=1"}:            "x-errors=1,errors=remount-ro",
		{Type: "ext4", Options: "errors=panic"}:          "errors=panic",
		{Type: "ext4", Options: "nodev,errors=continue"}: "nodev,errors=continue",
		{Type: "xfs"}:                                    "defaults",
	} {
		if got := (volume{Mount: m}).mountOptions(); got != want {
			t.Errorf("%s with %q: got %q, want %q", m.Type, m.Options, got, want)
		}
	}
}
