package storage

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Like each file on FUSE, /proc/self/mounts is a regular file that can be polled. It needs no root and no daemon.
func TestFilesThatCanBePolledAreRead(t *testing.T) {
	if content := ReadBeginning("/proc/self/mounts", 10); len(content) != 10 {
		t.Errorf("the beginning is %q", content)
	}
	root, err := os.OpenRoot("/proc/self")
	if err != nil {
		t.Fatal(err)
	}
	o := &opened{root: root, file: "mounts"}
	defer o.close()
	if _, err := o.readStamp(); err != nil {
		t.Errorf("the read of a stamp fails: %v", err)
	}
}

func TestAPipeIsNotRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(path, os.O_RDWR, 0) // while it is open, a read would never end
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = writer.Close() }()
	if _, err := writer.WriteString("for the app"); err != nil {
		t.Fatal(err)
	}
	if content := ReadBeginning(path, 100); content != nil {
		t.Errorf("the node has taken %q from the app's pipe", content)
	}
}
