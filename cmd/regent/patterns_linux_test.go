package main

import (
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/internal/lazy"
)

// The count shows that this program has each pattern of the source, and that none is made inside a function.
func TestEachPatternCompiles(t *testing.T) {
	count, err := lazy.CheckAll()
	if err != nil {
		t.Error(err)
	}
	inSource := 0
	err = filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == "../../bin":
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		if isBuilt, err := build.Default.MatchFile(filepath.Dir(path), entry.Name()); !isBuilt {
			return err
		}
		text, err := os.ReadFile(path)
		inSource += strings.Count(string(text), "lazy.Compile(")
		return err
	})
	if err != nil || count != inSource {
		t.Errorf("the program has %d patterns, and the source %d: %v", count, inSource, err)
	}
}
