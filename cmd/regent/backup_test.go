//go:build unix

package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

const (
	oldBackup   = `{"schema":1,"cluster":"c","taken":"2026-01-01T00:00:00Z"}`
	newerBackup = `{"schema":1,"cluster":"c","taken":"2026-01-02T00:00:00Z"}`
)

func TestBackupOverwritesOnlyBackupsAndEmptyFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	for before, replaced := range map[string]bool{"": true, oldBackup: true, "lease: 3s": false, `{"schema":1,"cluster":"c"}`: false} {
		if err := os.WriteFile(file, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		err := saveBackup(file, []byte(newerBackup))
		if after, _ := os.ReadFile(file); (err == nil) != replaced || (string(after) != before) != replaced {
			t.Errorf("%q became %q, error %v", before, after, err)
		}
	}
}

// A backup to a link, a pipe or /dev/null does not replace that target with a file.
func TestBackupReplacesOnlyRegularFiles(t *testing.T) {
	dir := t.TempDir()
	file, link, pipe := filepath.Join(dir, "file"), filepath.Join(dir, "link"), filepath.Join(dir, "pipe")
	if err := os.WriteFile(file, []byte(oldBackup), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(pipe, os.O_RDWR, 0) // open the pipe, so that writing to it does not block
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	for path, want := range map[string]os.FileMode{link: os.ModeSymlink, pipe: os.ModeNamedPipe, file: 0} {
		if err := saveBackup(path, []byte(newerBackup)); err != nil {
			t.Errorf("%s: %v", path, err)
		}
		if s, err := os.Lstat(path); err != nil || s.Mode().Type() != want {
			t.Errorf("%s is now %v, %v", path, s, err)
		}
	}
	if raw, err := os.ReadFile(file); err != nil || string(raw) != newerBackup {
		t.Errorf("the file has %q, %v", raw, err)
	}
}
