package storage

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/regent/regent/policy/appdata"
)

// fewLooks is a context that ends after some calls of Err.
type fewLooks struct {
	context.Context
	left int
}

func (c *fewLooks) Err() error {
	c.left--
	if c.left < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func TestASearchThatEndsEarlyHasFoundTheLinksNearTheTop(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	for i := range 100 {
		must(t, os.MkdirAll(filepath.Join(first, "base", fmt.Sprint(i), "deep"), 0o700))
	}
	must(t, os.Mkdir(second+"/pg_tblspc", 0o700))
	must(t, os.Symlink(t.TempDir(), first+"/base/0/deep/link"))
	must(t, os.Symlink(t.TempDir(), second+"/pg_tblspc/1"))
	dirs := []string{first, second}
	if got := FindLinks(&fewLooks{t.Context(), 50}, dirs, dirs, nil); len(got) != 1 || got[0].Path != second+"/pg_tblspc/1" {
		t.Errorf("a short search finds %v", got)
	}
	if got := FindLinks(t.Context(), dirs, dirs, nil); len(got) != 2 {
		t.Errorf("a whole search finds %v", got)
	}
	except := map[string]appdata.Except{first: exceptOf(t, "/base/*/deep/")}
	if got := FindLinks(t.Context(), dirs, dirs, except); len(got) != 1 {
		t.Errorf("a search with copy_except finds %v", got)
	}
}
