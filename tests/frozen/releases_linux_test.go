package frozen

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

func TestListsKeepTheNamesOfEachRelease(t *testing.T) {
	for _, r := range rig.Releases[1:] { // the first release had no lists
		t.Run(r.Name, func(t *testing.T) {
			lists, err := filepath.Glob(filepath.Join(rig.Source(t, r.Commit, "tests/frozen"), "tests/frozen/*.txt"))
			if err != nil || len(lists) == 0 {
				t.Fatalf("found no lists: %v", err)
			}
			for _, list := range lists {
				file := filepath.Base(list)
				released, present := lines(t, list), append(lines(t, file), retired...)
				if r.Name == "0.1.0" && file == "json.txt" {
					released, present = tags(released), tags(present)
				}
				for _, name := range released {
					if !slices.Contains(present, name) {
						t.Errorf("%s has lost %q. Users of %s rely on it", file, name, r.Name)
					}
				}
			}
		})
	}
}

// retired has the fields that no manual has shown, and that only a release before rig.Mates reads.
var retired = []string{
	"reply to file, sealed: files.jobs_follow,omitempty bool",
	"reply to reload: files.jobs_follow,omitempty bool",
	"request file, sealed: judges,omitempty bool",
	"subject hb: jobs,omitempty bool",
	"subject hb: jobs_follow,omitempty bool",
	"subject hb: orders,omitempty bool",
	"subject hb: together,omitempty bool",
}

// An older node still sends them, so they must get no new meaning.
func TestRetiredNamesDoNotReturn(t *testing.T) {
	for _, name := range lines(t, "json.txt") {
		if slices.Contains(retired, name) {
			t.Errorf("json.txt has %q again", name)
		}
	}
}

func lines(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	rig.Check(t, err)
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

// tags reduces the lines of json.txt to tags such as "epoch,omitempty". Version 0.1.0 listed its fields by Go type and
// not by message, so only the tags can be compared. The list of 0.2.0 has the same fields with their paths and types.
func tags(lines []string) (all []string) {
	for _, line := range lines {
		_, field, _ := strings.Cut(line, ": ")
		path, _, _ := strings.Cut(field, " ")
		if tag := path[strings.LastIndex(path, ".")+1:]; !strings.HasPrefix(tag, ",") { // 0.1.0 left out a name that came from Go
			all = append(all, tag)
		}
	}
	return all
}
