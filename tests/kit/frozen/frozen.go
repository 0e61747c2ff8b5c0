// Package frozen guards what users and other versions of regent rely on. Each file in tests/frozen lists names,
// so that none changes by accident. CHANGELOG.md says what is promised.
package frozen

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var freeze = flag.Bool("freeze", false, "add new names to the files in tests/frozen")

// Check compares the names of this version with a file. -freeze adds the new names, and never removes one.
func Check(t *testing.T, file string, names []string) {
	t.Helper()
	dir, _ := os.Getwd()
	for _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil && dir != filepath.Dir(dir); _, err = os.Stat(filepath.Join(dir, "go.mod")) {
		dir = filepath.Dir(dir)
	}
	path := filepath.Join(dir, "tests", "frozen", file)
	text, _ := os.ReadFile(path) // without the file, all names are new
	published := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	for _, name := range published {
		if !slices.Contains(names, name) {
			t.Errorf("%s has %q, which is gone or has changed. Users rely on it", file, name)
		}
	}
	added := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(published, name) })
	switch {
	case len(added) == 0:
	case *freeze:
		all := slices.Compact(slices.Sorted(slices.Values(append(published, added...))))
		if err := os.WriteFile(path, []byte(strings.Join(all, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s lacks %q. If these names are meant to stay, describe them in the manual, and run: make freeze", file, added)
	}
}
