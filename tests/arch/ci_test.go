package arch

import (
	"regexp"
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
