//go:build unix

package diskid

import (
	"os"
	"path/filepath"
	"testing"
)

func TestIDStaysWithItsDirectory(t *testing.T) {
	dir, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	id := Of(dir, "n1@a")
	if again := Of(dir, "n1@a"); again != id {
		t.Errorf("%s, and after a restart %s", id, again)
	}
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if Of(copied, "n1@a") == id {
		t.Error("a copy of the directory has the same ID")
	}
	if Of(dir, "n2@b") == id {
		t.Error("another node has the same ID")
	}
	missing := filepath.Join(dir, "missing")
	if first := Of(missing, "n1@a"); Of(missing, "n1@a") == first {
		t.Error("two processes share an ID that no file keeps")
	}
}
