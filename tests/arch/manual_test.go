package arch

import (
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

// Messages, comments and packages name pages, too.
func TestNamedPagesExist(t *testing.T) {
	pages := map[string]bool{}
	if err := walk(".md", func(name string, _ []byte) error { pages[name] = true; return nil }); err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile(`docs/[\w/-]+\.md`)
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
	if line := "\ngo install " + module + "/cmd/regent@latest\n"; !strings.Contains(read(t, "README.md"), line) {
		t.Errorf("README.md lacks %q", line)
	}
	if found := regexp.MustCompile(`(?m)^(replace|exclude)\b`).FindString(read(t, "go.mod")); found != "" {
		t.Errorf("go.mod has the directive %s", found)
	}
}
