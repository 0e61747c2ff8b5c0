//go:build unix

package datadir

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/regent/regent/policy"
)

var quiet = slog.New(slog.DiscardHandler)

func TestIDStaysWithItsDirectory(t *testing.T) {
	dir, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	id := DiskID(dir, "n1@a", quiet)
	if again := DiskID(dir, "n1@a", quiet); again != id {
		t.Errorf("%s, and after a restart %s", id, again)
	}
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if DiskID(copied, "n1@a", quiet) == id {
		t.Error("a copy of the directory has the same ID")
	}
	if DiskID(dir, "n2@b", quiet) == id {
		t.Error("another node has the same ID")
	}
	missing := filepath.Join(dir, "missing")
	if first := DiskID(missing, "n1@a", quiet); DiskID(missing, "n1@a", quiet) == first {
		t.Error("two processes share an ID that no file keeps")
	}
}

func TestCopyKnowsItsOriginal(t *testing.T) {
	copyOf := func(dir string) string {
		copied := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		return copied
	}
	boots := func(dir, node string, want policy.DiskID) policy.DiskID {
		t.Helper()
		id := DiskID(dir, node, quiet)
		for range 2 {
			if got := OriginalDiskID(dir, node, id, quiet); got != want {
				t.Errorf("the original is %q, want %q", got, want)
			}
		}
		return id
	}
	first := t.TempDir()
	id := boots(first, "n1@a", "")
	second := copyOf(first)
	id = boots(second, "n1@a", id)
	boots(copyOf(second), "n1@a", id)
	boots(copyOf(second), "n2@b", "")
}
