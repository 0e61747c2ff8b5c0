package gate

import (
	"encoding/json"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// goTest runs the packages in testdata/rest, and returns the output of "go test -json".
func goTest(t *testing.T, flags ...string) []byte {
	t.Helper()
	args := slices.Concat([]string{"test", "-vet=off", "-count=1", "-json"}, flags, []string{"./testdata/rest/..."})
	out, err := exec.Command("go", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("go %q: %v\n%s", args, err, out)
	}
	return out
}

// testsIn returns the sorted names of the tests that have run, without subtests.
func testsIn(t *testing.T, log []byte) (names []string) {
	t.Helper()
	for line := range strings.Lines(string(log)) {
		var event struct{ Action, Package, Test string }
		rig.Check(t, json.Unmarshal([]byte(line), &event))
		if event.Action == "run" && !strings.Contains(event.Test, "/") {
			names = append(names, path.Base(event.Package)+"."+event.Test)
		}
	}
	slices.Sort(names)
	return names
}

func TestRestLeavesOutOnlyFinishedTests(t *testing.T) {
	record := filepath.Join(t.TempDir(), "record")
	rig.Check(t, os.WriteFile(record, goTest(t, "-short", "-skip=TestNotInRecord"), 0o600))
	unfinished := []string{
		"plain.TestNotInRecord", "plain.TestProperty", "plain.TestSameName", "plain.TestShorter",
		"plain.TestSubtest", "plain.TestSubtestOfOwnProcess", "plain.TestWholeIfSlow",
	}
	for flag, userMatters := range map[string][]string{
		"":         {"asks.TestAsks"},
		"-imports": {"asks.TestAsks", "imports.TestSameName"},
	} {
		got := testsIn(t, goTest(t, "-exec='"+rig.Path("tests/gate/rest")+"' '"+record+"' "+flag))
		if want := slices.Concat(userMatters, unfinished); !slices.Equal(got, want) {
			t.Errorf("rest %s has run\n%q, want\n%q", flag, got, want)
		}
	}
}
