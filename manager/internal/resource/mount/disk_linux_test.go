package mount

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// By the time of that unmount, another machine may have the disk. tests/vm runs this test on Debian's kernel.
func TestTheUnmountAfterAShutdownWritesNothing(t *testing.T) {
	v := volume{File: os.Getenv("TEST_EXT4_DEVICE")}
	if v.File == "" || !unmountsSilently(readText("/proc/sys/kernel/osrelease")) {
		t.Skip("SKIPPED: run make vm")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	sectors := func() string { return strings.Fields(readText("/sys/block/" + filepath.Base(v.File) + "/stat"))[6] }
	v.Number, v.Path, v.Type = numberOf(v.File), t.TempDir(), "ext4"
	unused := sectors()
	must(unix.Mount(v.File, v.Path, v.Type, 0, ""))
	d := &disk{volume: v}
	d.open(d.mounts())
	must(os.WriteFile(filepath.Join(v.Path, "saved"), make([]byte, 1<<16), 0o600))
	must(unix.Syncfs(int(d.root.Fd())))
	must(os.WriteFile(filepath.Join(v.Path, "unsaved"), make([]byte, 1<<16), 0o600))
	if !d.shutDown() {
		t.Fatal("no shutdown")
	}
	before := sectors()
	must(d.unmount())
	if after := sectors(); before == unused || after != before {
		t.Errorf("written sectors: %s before the mount, %s after the shutdown, %s after the unmount", unused, before, after)
	}
}
