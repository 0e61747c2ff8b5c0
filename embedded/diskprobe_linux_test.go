package embedded

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

// probedServer has only a data directory, which has just passed a check.
func probedServer(t *testing.T, dir string) *Server {
	t.Helper()
	s := &Server{options: Options{DataDir: dir}}
	if err := os.WriteFile(filepath.Join(dir, markerFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.CheckDisk(); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestCheckOfAGoodDiskRarelyWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := probedServer(t, dir)
		longAgo, writes := time.Unix(1e6, 0), 0
		for range 900 {
			time.Sleep(2 * time.Second)
			if err := os.Chtimes(dir, longAgo, longAgo); err != nil {
				t.Fatal(err)
			}
			if err := s.CheckDisk(); err != nil {
				t.Fatal(err)
			}
			if info, err := os.Stat(dir); err != nil || !info.ModTime().Equal(longAgo) {
				writes++
			}
		}
		if writes != 3 {
			t.Errorf("in half an hour, %d checks have changed the directory", writes)
		}
	})
}

func TestNextCheckFindsABadDisk(t *testing.T) {
	for name, harm := range map[string]func(dir string) error{
		"read-only": func(dir string) error { return syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, "") },
		"removed":   func(dir string) error { return os.RemoveAll(filepath.Join(dir, "data")) },
		"full": func(dir string) error {
			_ = os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 2*ampleBytes), 0o600) // it may not fit
			return nil
		},
		"out of inodes": func(dir string) error {
			for i := range 2 * ampleFiles {
				_ = os.Mkdir(filepath.Join(dir, fmt.Sprint(i)), 0o700) // the last ones don't fit
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			mount := t.TempDir()
			if err := syscall.Mount("tmpfs", mount, "tmpfs", 0, fmt.Sprintf("size=%d,nr_inodes=%d", 2*ampleBytes, 2*ampleFiles)); err != nil {
				t.Skipf("SKIPPED: a bad disk needs the right to mount one: %v", err)
			}
			defer func() { _ = syscall.Unmount(mount, syscall.MNT_DETACH) }()
			dir := filepath.Join(mount, "data")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			s := probedServer(t, dir)
			if !looksWell(dir) {
				t.Fatal("the disk looks bad from the start")
			}
			if err := harm(mount); err != nil {
				t.Fatal(err)
			}
			if s.CheckDisk() == nil {
				t.Error("the check passes")
			}
		})
	}
}
