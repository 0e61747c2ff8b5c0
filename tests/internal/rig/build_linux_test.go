package rig

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// "go test" reuses a result until a file or directory changes that the test's log names.
func TestCachedResultDependsOnAllSourcesOfTheProgram(t *testing.T) {
	if os.Getenv("RIG_TEST_BUILDS") != "" {
		Regent(t)
		return
	}
	log := filepath.Join(t.TempDir(), "log")
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.testlogfile="+log)
	cmd.Env = append(os.Environ(), "RIG_TEST_BUILDS=1")
	if out, err := cmd.CombinedOutput(); err != nil { // without a time limit, because it may compile everything
		t.Fatalf("%v\n%s", err, out)
	}
	opened, err := os.ReadFile(log)
	Check(t, err)
	for _, source := range []string{"go.mod", "cmd/regent", "policy/machine", "manager/internal/app/osproc", "manager/web/static/page.css"} {
		if !strings.Contains(string(opened), "open "+Path(source)+"\n") {
			t.Errorf("after a change of %s, a test would pass from the cache", source)
		}
	}
}
