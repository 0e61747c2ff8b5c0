package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// ranBy maps each documentation page to the test that runs the page's commands.
// Every page with commands needs an entry.
var ranBy = map[string]string{
	"README.md":                   ".ci/run; nginx and the nats CLI by TestReadme… in tests/install; regent run by TestDocumentedLines in tests/run",
	"CHANGELOG.md":                "TestUpgradeFromTheRsyncRecipe in tests/install",
	"docs/apps.md":                "TestGuides in tests/integration, which also runs the opening of most other guides",
	"docs/keepalived.md":          "TestKeepalivedGuide in tests/install",
	"docs/jobs.md":                "TestGuides in tests/integration",
	"docs/unattended.md":          "TestUnattendedInstall and TestInstall in tests/install",
	"docs/configuration.md":       "TestNight… in tests/external",
	"docs/run.md":                 "TestDocumentedLines in tests/run",
	"docs/quickstart.md":          "make demo; go install by TestGoInstallCanWork; the orders by TestQuickstart in tests/integration",
	"docs/operations.md":          "TestNight… in tests/external; see TestOperationsCommandsAreRun",
	"docs/maintenance.md":         "TestNight… and the tests of voters in tests/external; TestTypedCommands in tests/integration; TestInstall and TestSettingsInData… in tests/install; tests/upgrade",
	"docs/monitoring.md":          "TestNotify in tests/external; the service by tests/install",
	"docs/nats.md":                "TestInstallOnThreeExternalServers in tests/install; TestOneServerBecomesThree and TestAPI in tests/external; TestGuides, TestTypedCommands and TestBackupAndRestoreOfAppData in tests/integration",
	"docs/erlang.md":              "TestTypedCommands in tests/integration; TestRecipes in tests/install",
	"docs/embed.md":               "TestBilling and TestHello in tests/examples; TestTalk in tests/integration",
	"docs/access.md":              "TestRolesTable and TestRevokedLogin in tests/integration",
	"docs/install.md":             "TestFirstCluster and TestInstall in tests/install",
	"docs/services.md":            "TestServicesGuide and TestNginx in tests/install",
	"docs/recipes.md":             "TestRecipes in tests/install",
	"docs/compose.md":             "TestComposeGuide and TestComposeServicesFailAndRecover in tests/install",
	"docs/disks.md":               "TestPostgresOnExt4 in tests/install",
	"docs/data.md":                "TestServicesGuide in tests/install",
	"examples/nodejs/README.md":   "TestNodeJS in tests/external",
	"docs/dev/scenarios.md":       "its go test lines are those of make test and make conformance, with other flags",
	"docs/dev/testing.md":         "its make verbs by .ci/run or make night; its go test lines are .ci/run's with other flags",
	"Makefile":                    "the targets of make help by .ci/run, the workflow or make night",
	"examples/run/README.md":      "TestInstall in tests/install",
	"examples/redis/README.md":    "TestExampleRedis in tests/chaos",
	"examples/address/README.md":  "TestExampleAddress in tests/chaos",
	"examples/embedded/README.md": "tests/examples builds and runs it",
	"examples/service/README.md":  "TestService in tests/examples",
	"examples/fencing/README.md":  "tests/examples builds it, and runs these lines",
}

// notRun are commands that no test runs, with the reasons.
var notRun = map[string]string{
	"make install":       "it would change the machine of CI; TestFirstCluster runs it on a test machine",
	"make sim":           "a soak of any length; the same lives are lived by make test",
	"make sim-large":     "takes many minutes; make test runs a smaller cluster",
	"make bench":         "needs a quiet machine",
	"make check":         "CI runs its parts, and make as-user the whole",
	"make test-packages": "a part of make test",
	"make external":      "a part of make system",
	"make chaos":         "CI runs its short form: make chaos-short",
	"make chaos-leases":  "a part of make chaos",
	"make chaos-pauses":  "a part of make chaos",
	"make bench-run":     "a part of make bench",
	"make bench-units":   "a part of make bench",
	"make bench-copies":  "a part of make bench",
	"make pictures":      "the night runs the same tests without writing: make screens",
	"make freeze":        "make test runs the same tests without writing",
	"make soak":          "of any length, by hand",
	"make night":         "hours; it calls the other verbs",
	"make night-SUITE":   "a part of make night",
	"make help":          "TestHelpListsTheDailyTargetsFirst runs it",
	"make demo-fast":     "make demo with one flag",
	"make clean":         "only removes bin",
	"export":             "the test gives the variable to what it runs",
}

var (
	typedLine = regexp.MustCompile(`(?m)^\s*(?:T\+.*)?(?:\$ )?((?:regent|nats|make|go|scp|pkill|export|kill|sudo|systemctl|docker|curl|psql) .*)$`)
	makeVerb  = regexp.MustCompile(`^make (\w[\w-]*)`)
	goTest    = regexp.MustCompile(`^go test (\./\S+)(?:.*-run '?(\w+))?`)
)

// TestDocumentedCommandsAreRunByTests: each command on a page must be run by a test, or have a
// reason in notRun. Otherwise nobody would notice that a command no longer works.
func TestDocumentedCommandsAreRunByTests(t *testing.T) {
	ci := runByCI(t)
	seen := 0
	if err := walk(".md", func(name string, src []byte) error {
		for _, m := range block.FindAllStringSubmatch(string(src), -1) {
			for _, l := range typedLine.FindAllStringSubmatch(m[3], -1) {
				seen++
				if why := unrun(name, l[1], ci); why != "" {
					t.Errorf("%s: %s: %s", name, l[1], why)
				}
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if seen < 50 {
		t.Errorf("found only %d lines: the test looks for the wrong thing", seen)
	}
}

// runByCI returns the commands of .ci/run, the workflow and the night.
func runByCI(t *testing.T) string {
	var ci strings.Builder
	ci.WriteString(read(t, ".ci/run"))
	ci.WriteString(read(t, ".github/workflows/ci.yml"))
	for _, list := range regexp.MustCompile(`(?m)^NIGHT_\w+ *= (.*)`).FindAllStringSubmatch(read(t, "Makefile"), -1) {
		ci.WriteString("\nmake " + strings.Join(strings.Fields(list[1]), "\nmake "))
	}
	return ci.String()
}

// unrun returns a complaint if no test or CI job runs the command line, and "" otherwise.
func unrun(page, line, ci string) string {
	for excused := range notRun {
		if strings.HasPrefix(line, excused+" ") || line == excused {
			return ""
		}
	}
	if ranBy[page] == "" {
		return "nothing runs the commands of this page"
	}
	if m := makeVerb.FindStringSubmatch(line); m != nil && !regexp.MustCompile(`make `+m[1]+`(\s|$)`).MatchString(ci) {
		return "not a verb of .ci/run or make night"
	}
	if m := goTest.FindStringSubmatch(line); m != nil {
		return missingTest(m[1], m[2])
	}
	return ""
}

// missingTest checks that the package and the test of a "go test" line exist.
func missingTest(dir, name string) string {
	files, _ := filepath.Glob(filepath.Join("../..", dir, "*_test.go"))
	if len(files) == 0 {
		return "no such package"
	}
	if name == "" {
		return ""
	}
	for _, f := range files {
		if src, err := os.ReadFile(f); err == nil && strings.Contains(string(src), "func "+name+"(") {
			return ""
		}
	}
	return "no test " + name
}

func TestUntestedCommandsAreNoticed(t *testing.T) {
	for line, page := range map[string]string{
		"regent status": "docs/new.md", "make nonsense": "README.md",
		"go test ./tests/nowhere": "docs/dev/testing.md", "go test ./tests/sim -run TestNothing": "docs/dev/testing.md",
	} {
		if unrun(page, line, "step make build\n") == "" {
			t.Errorf("%s in %s: nothing is found wrong", line, page)
		}
	}
}
