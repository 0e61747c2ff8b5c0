package arch

import (
	"go/ast"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	ruleRow   = regexp.MustCompile(`(?m)^\| ([AB]-\d+) \|(.*)\|$`)
	ruleCited = regexp.MustCompile(`\b[AB]-\d+\b`)
)

// Each implemented rule of docs/dev/semantics.md must be cited by a test or
// a golden scenario.
func TestEveryImplementedRuleIsCitedByATest(t *testing.T) {
	tested := testedRules(t)
	var rules []string
	for _, m := range ruleRow.FindAllStringSubmatch(read(t, semantics), -1) {
		rule, row := m[1], m[2]
		rules = append(rules, rule)
		if !tested[rule] && !strings.Contains(row, "n/a") {
			t.Errorf("no test names the rule %s, which %s says is implemented", rule, semantics)
		}
	}
	if len(rules) < 100 {
		t.Errorf("only %d rules found in %s", len(rules), semantics)
	}
}

// testedRules returns the rule numbers that are cited in Go tests or in golden
// scenarios.
func testedRules(t *testing.T) map[string]bool {
	t.Helper()
	tested := map[string]bool{}
	add := func(text string) {
		for _, rule := range ruleCited.FindAllString(text, -1) {
			tested[rule] = true
		}
	}
	r := loaded(t)
	for _, f := range r.files {
		if !f.test || f.pkg == "tests/arch" {
			continue
		}
		src := read(t, f.path)
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || !regexp.MustCompile(`^(Test|Fuzz|Example)`).MatchString(fn.Name.Name) {
				continue
			}
			from := fn.Pos()
			if fn.Doc != nil {
				from = fn.Doc.Pos()
			}
			text := src[r.fset.Position(from).Offset:r.fset.Position(fn.End()).Offset]
			add(text)
		}
	}
	scenarios(t, add)
	return tested
}

// scenarios passes the comments of every golden scenario to the callback. For a file of
// tests/internal/scenario, the comments include its list of rules.
func scenarios(t *testing.T, each func(comment string)) {
	t.Helper()
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(root, p)
		name = filepath.ToSlash(name)
		golden := strings.Contains(name, "testdata/") || strings.HasPrefix(name, "tests/")
		switch {
		case d.IsDir() && slices.Contains([]string{".git", "bin"}, d.Name()):
			return filepath.SkipDir
		case d.IsDir() || !golden || !slices.Contains([]string{".txt", ".txtar", ".scenario"}, path.Ext(name)):
			return nil
		}
		src, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		var comment strings.Builder
		for line := range strings.Lines(string(src)) {
			if strings.HasPrefix(line, "#") || strings.HasPrefix(line, "rules ") && path.Ext(name) == ".scenario" {
				comment.WriteString(line)
			}
		}
		each(comment.String())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
