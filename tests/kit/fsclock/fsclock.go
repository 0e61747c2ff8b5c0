// Package fsclock lets a test in virtual time wait for the clock of the file system, which is real and coarse.
package fsclock

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Tick returns when new files get a later time than all files so far.
func Tick(t *testing.T) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "clock")
	now := func() time.Time {
		if err := os.WriteFile(file, []byte("tick"), 0o600); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		return info.ModTime()
	}
	for first := now(); !now().After(first); {
	}
}
