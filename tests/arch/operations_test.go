package arch

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
)

// TestOperationsCommandsAreRun checks that a test runs each regent command of the runbook,
// with the same flags. That includes the commands in tables and sentences.
func TestOperationsCommandsAreRun(t *testing.T) {
	page := runbook(t)
	commands := commandsIn(page)
	if len(commands) < 30 {
		t.Errorf("found only %d commands: the test looks for the wrong thing", len(commands))
	}
	ran := commandsRun(t, page)
	for _, c := range commands {
		if !isRun(c, ran) {
			t.Errorf("%s or %s: no test runs %q; add it to tests/external/night_test.go", operations, maintenance, c)
		}
	}
}

// runbook returns the emergencies and the routine work. The longer procedures after it have their own tests.
func runbook(t *testing.T) string {
	t.Helper()
	routine, _, _ := strings.Cut(read(t, maintenance), "\n## Upgrade regent\n")
	return read(t, operations) + routine
}

func TestUntestedOperationsCommandsAreNoticed(t *testing.T) {
	ran := commandsRun(t, runbook(t))
	for _, text := range []string{
		"Run `regent drain NODE --force`.", "| a | `regent restore FILE` |", "```\nregent pause APP   holds it\n```",
		"```\na$ sudo regent forget\n```", "Run `regent why APP\n--json`.", "`regent reload --all FLAG`",
	} {
		if found := commandsIn(text); len(found) != 1 || isRun(found[0], ran) {
			t.Errorf("%q: found %q, want one command that no test runs", text, found)
		}
	}
}

var (
	codeSpan = regexp.MustCompile("`[^`]+`")
	// A command ends at two spaces, a pipe or a redirection.
	regentCommand = regexp.MustCompile("(?m)(?:^|[ `])(regent(?: [^\\s`|>#]+)+)")
	nightCommand  = regexp.MustCompile(`(?m)^\$ .*$`)
	placeholder   = regexp.MustCompile(`^[A-Z]+$`)
)

// commandsIn returns the regent commands in the code of a page.
func commandsIn(page string) (commands []string) {
	code := fenced.FindAllString(page, -1)
	for _, span := range codeSpan.FindAllString(fenced.ReplaceAllString(page, ""), -1) {
		code = append(code, strings.Join(strings.Fields(span), " "))
	}
	return regentCommands(code)
}

func regentCommands(code []string) (commands []string) {
	for _, m := range regentCommand.FindAllStringSubmatch(strings.Join(code, "\n"), -1) {
		commands = append(commands, m[1])
	}
	return commands
}

// commandsRun returns the commands that tests run. TestTypedCommands runs the first block of the
// section "Everyday". The scripted night fails unless it runs each command of its golden files.
func commandsRun(t *testing.T, page string) []string {
	t.Helper()
	_, everyday, _ := strings.Cut(page, "\n## Everyday\n")
	lines := regexp.MustCompile(`(?m)^regent .*$`).FindAllString(fenced.FindString(everyday), -1)
	for _, name := range []string{operations, maintenance} {
		for _, step := range guide.Opening(read(t, name)).Steps { // see TestGuides
			lines = append(lines, step.Line)
		}
	}
	files, _ := filepath.Glob("../external/testdata/night/*.txt")
	night := read(t, "tests/external/night_test.go")
	for _, f := range files {
		name := filepath.Base(f)
		if !strings.Contains(night, `chapter("`+strings.TrimSuffix(name, ".txt")+`"`) {
			t.Errorf("the scripted night has no chapter for %s", name)
		}
		lines = append(lines, nightCommand.FindAllString(read(t, "tests/external/testdata/night/"+name), -1)...)
	}
	return regentCommands(lines)
}

// isRun reports whether a command is among those that ran. A word in capitals stands for any argument.
func isRun(command string, ran []string) bool {
	return slices.ContainsFunc(ran, func(r string) bool {
		return slices.EqualFunc(strings.Fields(command), strings.Fields(r), func(doc, real string) bool {
			return doc == real || placeholder.MatchString(doc) && !strings.HasPrefix(real, "-")
		})
	})
}
