package arch

import (
	"go/ast"
	"path"
	"regexp"
	"strings"
	"testing"
)

func TestREADMELeadsToEveryPage(t *testing.T) {
	readme := read(t, "README.md")
	if err := walk(".md", func(name string, _ []byte) error {
		if path.Dir(name) == "docs" && !strings.Contains(readme, "]("+name+") |") {
			t.Errorf("the table of pages in README.md lacks %s", name)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// isForDevelopers reports whether a path is in docs/dev, or is a page of results that a test writes.
func isForDevelopers(name string) bool {
	isResults, _ := path.Match("tests/*/results.md*", name) // a link may end with an anchor
	return isResults || strings.HasPrefix(name+"/", "docs/dev/")
}

// An operator never needs the pages for developers. Only the row for developers in the README's table leads there.
func TestManualSendsNobodyToTheDevelopersPages(t *testing.T) {
	pages := 0
	if err := walk(".md", func(name string, src []byte) error {
		if isForDevelopers(name) || name == "CONTRIBUTING.md" {
			return nil
		}
		pages++
		for line := range strings.Lines(string(src)) {
			if leadsToDev(name, line) && (name != "README.md" || !strings.HasPrefix(line, "| developers |")) {
				t.Errorf("%s leads to a page for developers; move what an operator needs to a guide, or to docs/limits.md:\n%s", name, line)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if pages < 30 || !leadsToDev("docs/apps.md", "[more](dev/semantics.md#start)") || !leadsToDev("docs/apps.md", "[more](../tests/bench/results.md#start)") {
		t.Errorf("read %d pages, or missed a link: the test looks for the wrong thing", pages)
	}
}

func leadsToDev(page, line string) bool {
	for _, m := range link.FindAllStringSubmatch(line, -1) {
		if isForDevelopers(path.Join(path.Dir(page), m[1])) {
			return true
		}
	}
	return strings.Contains(line, "docs/dev")
}

// The same holds for the program's messages and help texts.
func TestProgramSendsNobodyToTheDevelopersPages(t *testing.T) {
	for _, f := range loaded(t).files {
		if f.test || strings.HasPrefix(f.pkg, "tests/") {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if text, ok := n.(*ast.BasicLit); ok && leadsToDev(reference, text.Value) {
				t.Errorf("%s: %s", f.path, text.Value)
			}
			return true
		})
	}
}

// Messages, comments and packages name pages, too.
func TestNamedPagesExist(t *testing.T) {
	pages := map[string]bool{}
	if err := walk(".md", func(name string, _ []byte) error { pages[name] = true; return nil }); err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile(`(docs|tests)/[\w/-]+\.md`)
	if err := walk("", func(name string, src []byte) error {
		if path.Dir(name) == "tests/arch" {
			return nil
		}
		for _, page := range named.FindAllString(string(src), -1) {
			if !pages[page] {
				t.Errorf("%s names %s, which does not exist", name, page)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// "go install PACKAGE@VERSION" refuses a module that replaces or excludes another.
func TestGoInstallCanWork(t *testing.T) {
	if line := "\ngo install ./cmd/regent\n"; !strings.Contains(read(t, "docs/quickstart.md"), line) {
		t.Errorf("docs/quickstart.md lacks %q", line)
	}
	if found := regexp.MustCompile(`(?m)^(replace|exclude)\b`).FindString(read(t, "go.mod")); found != "" {
		t.Errorf("go.mod has the directive %s", found)
	}
}
