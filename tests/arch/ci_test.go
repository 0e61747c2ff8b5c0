package arch

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// CI runs a test again without -short only if the test has shown that it left something out. See tests/gate/rest.
func TestShortTestsSayWhatTheyLeaveOut(t *testing.T) {
	asks := regexp.MustCompile(`testing\.Short\(\)`)
	skips := regexp.MustCompile(`if testing\.Short\(\) \{\s*\w+\.Skip`)
	for _, f := range loaded(t).files {
		if f.pkg == "tests/kit/scope" || f.pkg == "tests/kit/ownprocess" {
			continue
		}
		if asks.MatchString(skips.ReplaceAllString(read(t, f.path), "")) {
			t.Errorf("%s does less under -short, and CI would not notice: call scope.Short or scope.Slow", f.path)
		}
	}
}

func TestWorkflowRunsEachPartOfCI(t *testing.T) {
	script := regexp.MustCompile(`(?m)^all_parts=\((.+)\)$`).FindStringSubmatch(read(t, ".ci/run"))
	if script == nil {
		t.Fatal(".ci/run has no list all_parts")
	}
	want := "part: [" + strings.ReplaceAll(script[1], " ", ", ") + "]"
	if !strings.Contains(read(t, ".github/workflows/ci.yml"), want) {
		t.Errorf("the workflow's matrix must have the line %q", want)
	}
}

// This test runs the last step of the workflow for releases, with a stand-in for gh.
func TestOnlyTheHighestVersionBecomesTheLatestRelease(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil || runtime.GOOS != "linux" {
		t.Skip("SKIPPED: needs git and Linux")
	}
	const prepare = `gh() { echo "$@"; }
git init -q .
git -c user.name=a -c user.email=a@example.org commit -q --allow-empty -m first
for tag in v0.9.0 v0.9.1 v0.10.0 v0.11.0-rc1; do git tag $tag; done
`
	steps := strings.Split(read(t, ".github/workflows/release.yml"), "run: |\n")
	for tag, want := range map[string]string{
		"v0.10.0": " --latest ", "v0.9.1": " --latest=false ", "v0.11.0-rc1": " --prerelease --latest=false ",
	} {
		cmd := exec.Command("bash", "-ec", prepare+steps[len(steps)-1])
		cmd.Dir = t.TempDir()
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "TAG=" + tag}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("for %s, gh must get%s(%v):\n%s", tag, want, err, out)
		}
	}
}
