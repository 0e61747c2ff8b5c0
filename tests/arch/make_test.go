package arch

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// runMake returns what make prints in the module's root.
func runMake(t *testing.T, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("SKIPPED: needs make")
	}
	cmd := exec.Command("make", args...)
	cmd.Dir = root
	cmd.Env = append(cmd.Environ(), "MAKEFLAGS=") // those of "make test"
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("make %q: %v\n%s", args, err, out)
	}
	return string(out)
}

func targetsInHelp(t *testing.T) (targets []string) {
	t.Helper()
	for _, m := range regexp.MustCompile(`(?m)^  (\S+) +\S`).FindAllStringSubmatch(runMake(t, "help"), -1) {
		targets = append(targets, m[1])
	}
	return targets
}

func TestHelpListsTheDailyTargetsFirst(t *testing.T) {
	want := []string{"build", "test", "check", "lint", "demo"}
	for _, m := range regexp.MustCompile(`(?m)^([^\s:#]+):.*## `).FindAllStringSubmatch(read(t, "Makefile"), -1) {
		if target := strings.Replace(m[1], "%", "SUITE", 1); !slices.Contains(want, target) {
			want = append(want, target)
		}
	}
	if got := targetsInHelp(t); !slices.Equal(got, want) {
		t.Errorf("make help lists\n%q, want\n%q", got, want)
	}
}

// Nobody would notice that a target no longer works, unless something runs it.
func TestTargetsInHelpAreRun(t *testing.T) {
	ci := runByCI(t)
	for _, target := range targetsInHelp(t) {
		if why := unrun("Makefile", "make "+target, ci); why != "" {
			t.Errorf("make %s: %s", target, why)
		}
	}
}

func TestMakeAloneBuilds(t *testing.T) {
	if out := runMake(t, "--dry-run"); !strings.Contains(out, "-o bin/regent ./cmd/regent") {
		t.Errorf("make would run:\n%s", out)
	}
}
