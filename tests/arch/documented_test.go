package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The documents that users and operators read.
const (
	protocol      = "docs/dev/protocol.md"
	semantics     = "docs/dev/semantics.md"
	configuration = "docs/configuration.md"
	operations    = "docs/operations.md"
	reference     = "docs/reference.md"
	wire          = "docs/dev/wire.md"
	maintenance   = "docs/maintenance.md"
)

// mentions fails the test if one of the words is not in code style in the document. doc may name
// several documents, separated by spaces.
func mentions(t *testing.T, doc, what string, words []string) {
	t.Helper()
	if len(words) == 0 {
		t.Errorf("found no %s in the source: the test looks for the wrong thing", what)
	}
	var text strings.Builder
	for name := range strings.FieldsSeq(doc) {
		text.WriteString(read(t, name))
	}
	code := codeOf(text.String())
	for _, w := range slices.Compact(slices.Sorted(slices.Values(words))) {
		if !regexp.MustCompile(`(^|[^A-Za-z0-9_])` + regexp.QuoteMeta(w) + `($|[^A-Za-z0-9_])`).MatchString(code) {
			t.Errorf("%s does not mention the %s %s", doc, what, w)
		}
	}
}

var inlineCode = regexp.MustCompile("`[^`\n]+`")

// codeOf returns the text between backquotes.
func codeOf(text string) string { return strings.Join(inlineCode.FindAllString(text, -1), "\n") }

// constants returns the constants of one type with their values. With a prefix instead of a type it
// returns those whose names begin with the prefix.
func constants(t *testing.T, pkg, typ, prefix string) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, f := range loaded(t).in(pkg) {
		for _, d := range f.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.CONST {
				continue
			}
			for _, s := range g.Specs {
				v := s.(*ast.ValueSpec)
				id, _ := v.Type.(*ast.Ident)
				if typ != "" && (id == nil || id.Name != typ) || typ == "" && !strings.HasPrefix(v.Names[0].Name, prefix) {
					continue
				}
				if lit, ok := first(v.Values).(*ast.BasicLit); ok {
					found[v.Names[0].Name] = strings.Trim(lit.Value, `"`)
				}
			}
		}
	}
	return found
}

func first(exprs []ast.Expr) ast.Expr {
	if len(exprs) == 0 {
		return nil
	}
	return exprs[0]
}

func valuesOf(m map[string]string) []string { return slices.Collect(maps.Values(m)) }

// The documents must list every kind of NATS subject, and the subjects of a
// node.
func TestSubjectsDocumented(t *testing.T) {
	var subjects []string
	call := regexp.MustCompile(`c\.subject\("(\w+)"(?:, token\(n\), "(\w+)")?`)
	for _, m := range call.FindAllStringSubmatch(read(t, "bus/subject.go"), -1) {
		subjects = append(subjects, "regent.CLUSTER."+m[1])
		if m[2] != "" {
			subjects = append(subjects, m[2])
		}
	}
	mentions(t, wire, "subject", subjects)
}

// The documents must list every type of event.
func TestEventsDocumented(t *testing.T) {
	mentions(t, reference, "event type", valuesOf(constants(t, "policy/audit", "EventType", "")))
}

// The documents must list every field of an event.
func TestEventFieldsDocumented(t *testing.T) {
	var fields []string
	for _, f := range loaded(t).in("policy/audit") {
		ast.Inspect(f, func(n ast.Node) bool {
			if s, ok := n.(*ast.TypeSpec); ok && s.Name.Name == "Event" {
				fields = jsonNames(s.Type.(*ast.StructType))
			}
			return true
		})
	}
	mentions(t, protocol, "field of an event", fields)
	if len(fields) < 20 {
		t.Fatalf("found only the fields %v", fields)
	}
}

// The documents must list every kind of problem that "regent verify" reports.
func TestFindingsDocumented(t *testing.T) {
	mentions(t, reference, "kind of finding", valuesOf(constants(t, "policy/audit", "FindingKind", "")))
}

// TestMetricsDocumented checks that the documents have all metrics, and no others.
func TestMetricsDocumented(t *testing.T) {
	names := regexp.MustCompile(`regent_\w+`).FindAllString(read(t, "manager/web/metrics.go"), -1)
	mentions(t, reference, "metric", names)
	for _, name := range regexp.MustCompile(`\bregent_[a-z_]+\b`).FindAllString(codeOf(read(t, reference)), -1) {
		if !slices.Contains(names, name) {
			t.Errorf("%s has the metric %s, which does not exist", reference, name)
		}
	}
}

func typeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// textOf returns the text of a field in a composite literal.
func textOf(lit *ast.CompositeLit, field string) []string {
	for i, e := range lit.Elts {
		kv, keyed := e.(*ast.KeyValueExpr)
		switch {
		case keyed && typeName(kv.Key) == field:
			e = kv.Value
		case keyed || i > 0:
			continue
		}
		if text, ok := e.(*ast.BasicLit); ok && text.Kind == token.STRING {
			return []string{strings.Trim(text.Value, `"`)}
		}
	}
	return nil
}

// TestProtocolTransitionsDocumented checks that every transition of the protocol has a row in
// docs/dev/protocol.md.
func TestProtocolTransitionsDocumented(t *testing.T) {
	ops := constants(t, "policy/machine", "Op", "")
	text := read(t, protocol)
	for name, op := range ops {
		row, _, _ := strings.Cut(op, " ")
		if regexp.MustCompile(`^[SA]\d`).MatchString(row) && !strings.Contains(text, "| "+row+" |") {
			t.Errorf("%s has no row %s (%s)", protocol, row, name)
		}
	}
	if len(ops) < 16 {
		t.Errorf("found only %d rows in the source", len(ops))
	}
}

// The documents must list every field of the records and of the heartbeat.
func TestFieldsDocumented(t *testing.T) {
	var fields []string
	for _, pkg := range []string{"policy", "kv", "bus"} {
		for _, f := range loaded(t).in(pkg) {
			ast.Inspect(f, func(n ast.Node) bool {
				s, ok := n.(*ast.TypeSpec)
				if ok && slices.Contains([]string{"SessionRecord", "Host", "AppRecord", "storedApp", "Slot", "EndedNode", "identityRecord", "GlobalName", "beat", "appBeat"}, s.Name.Name) {
					fields = append(fields, jsonNames(s.Type.(*ast.StructType))...)
				}
				return true
			})
		}
	}
	mentions(t, protocol+" "+wire, "field", fields)
}

var jsonTag = regexp.MustCompile(`json:"([^",]+)`)

func jsonNames(s *ast.StructType) (names []string) {
	for _, f := range s.Fields.List {
		if f.Tag == nil {
			continue
		}
		if m := jsonTag.FindStringSubmatch(f.Tag.Value); m != nil {
			names = append(names, m[1])
		}
	}
	return names
}

// The documents must list every configuration key.
func TestKeysDocumented(t *testing.T) { mentions(t, configuration, "key", configurationKeys(t)) }

func configurationKeys(t *testing.T) (keys []string) {
	for _, f := range loaded(t).in("policy/config") {
		ast.Inspect(f, func(n ast.Node) bool {
			lit, ok := n.(*ast.CompositeLit)
			if !ok {
				return true
			}
			if typeName(lit.Type) == "key" {
				keys = append(keys, textOf(lit, "name")...)
			}
			if array, ok := lit.Type.(*ast.ArrayType); ok && typeName(array.Elt) == "key" {
				for _, e := range lit.Elts {
					if inner, ok := e.(*ast.CompositeLit); ok {
						keys = append(keys, textOf(inner, "name")...)
					}
				}
			}
			return true
		})
	}
	if len(keys) < 40 {
		t.Errorf("found only %d keys in the source", len(keys))
	}
	return keys
}

// The documents must list every environment variable that an app's process
// gets.
func TestVariablesDocumented(t *testing.T) {
	var names []string
	for _, m := range regexp.MustCompile(`"(REGENT_\w+)":`).FindAllStringSubmatch(read(t, "manager/internal/app/osproc/environment.go"), -1) {
		names = append(names, m[1])
	}
	if len(names) < 15 {
		t.Errorf("found only %d variables in the source", len(names))
	}
	mentions(t, configuration, "variable", names)
}

// All packages must use the same exit codes, and the documents must list
// exactly those codes.
func TestExitCodesDocumented(t *testing.T) {
	program := codes(constants(t, "cmd/regent", "", "exit"))
	for _, c := range []struct{ pkg, prefix string }{{"manager", "Exit"}, {"policy/machine", "exit"}} {
		for _, code := range codes(constants(t, c.pkg, "", c.prefix)) {
			if !slices.Contains(program, code) {
				t.Errorf("package %s ends with %d, which cmd/regent does not know", c.pkg, code)
			}
		}
	}
	_, table, _ := strings.Cut(read(t, reference), "## Exit codes")
	var documented []int
	for _, m := range regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllStringSubmatch(table, -1) {
		documented = append(documented, number(m[1]))
	}
	if !slices.Equal(program, documented) {
		t.Errorf("%s lists the exit codes %v, cmd/regent has %v", reference, documented, program)
	}
}

func codes(m map[string]string) (list []int) {
	for _, v := range m {
		list = append(list, number(v))
	}
	return slices.Compact(slices.Sorted(slices.Values(list)))
}

func number(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		return -1
	}
	return n
}

// TestExportedErrorsDocumented checks that every exported error has a comment that says when it is
// returned. Each error of the Go API needs a comment of its own, because users read only that.
func TestExportedErrorsDocumented(t *testing.T) {
	for _, f := range loaded(t).files {
		if f.test {
			continue
		}
		for _, d := range f.ast.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.VAR {
				continue
			}
			for _, s := range g.Specs {
				v := s.(*ast.ValueSpec)
				name := v.Names[0].Name
				if !strings.HasPrefix(name, "Err") {
					continue
				}
				shared := g.Doc != nil && (f.pkg != "manager" || len(g.Specs) == 1)
				if !shared && v.Doc == nil && v.Comment == nil {
					t.Errorf("%s: nothing says when %s is returned", f.path, name)
				}
			}
		}
	}
}

// TestRulesDocumented checks that every cited rule exists, and that the rule numbers have no gaps.
func TestRulesDocumented(t *testing.T) {
	text := read(t, semantics)
	rules := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^\| ([AB]-\d+) \|`).FindAllStringSubmatch(text, -1) {
		rules[m[1]] = true
	}
	for part, last := range map[string]int{"A": 76, "B": 26} {
		for n := range last {
			if rule := fmt.Sprintf("%s-%d", part, n+1); !rules[rule] {
				t.Errorf("%s has no rule %s", semantics, rule)
			}
		}
	}
	cited := regexp.MustCompile(`\b[AB]-\d+\b`)
	for _, suffix := range []string{".go", ".md", ".txt"} {
		if err := walk(suffix, func(name string, src []byte) error {
			for _, rule := range cited.FindAllString(string(src), -1) {
				if !rules[rule] && !strings.HasPrefix(name, "tests/arch/") {
					t.Errorf("%s cites rule %s, which %s does not have", name, rule, semantics)
				}
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCommandsDocumented checks that every command in the documents exists, and that every command
// in the help is in a document.
func TestCommandsDocumented(t *testing.T) {
	exists := map[string]bool{"completion": true, "help": true}
	var shown []string
	for _, f := range loaded(t).in("cmd/regent") {
		ast.Inspect(f, func(n ast.Node) bool {
			lit, ok := n.(*ast.CompositeLit)
			if ok && typeName(lit.Type) == "Command" {
				for _, use := range textOf(lit, "Use") {
					name, _, _ := strings.Cut(use, " ")
					exists[name] = true
					if fieldOf(lit, "Hidden") == nil {
						shown = append(shown, name)
					}
				}
			}
			return true
		})
	}
	typed := map[string]bool{"regent": true}
	_, index, _ := strings.Cut(read(t, reference), "<!-- generated: commands -->")
	index, _, _ = strings.Cut(index, "<!-- end: commands -->")
	for _, m := range regexp.MustCompile("`([a-z]+)(?: ([a-z]+))?`").FindAllStringSubmatch(index, -1) {
		typed[m[1]], typed[m[2]] = true, true
	}
	command := regexp.MustCompile(`(?m)(?:^\s*(?:\$ )?|[^a-zA-Z0-9_/ -]|&& )regent ([a-z]+)\b(?: ([a-z]+)\b)?`)
	if err := walk(".md", func(name string, src []byte) error {
		text := string(src)
		code := codeOf(fenced.ReplaceAllString(text, "")) + "\n" + strings.Join(fenced.FindAllString(text, -1), "\n")
		for _, m := range command.FindAllStringSubmatch(code, -1) {
			typed[m[1]], typed[m[2]] = true, true
			if !exists[m[1]] {
				t.Errorf("%s: there is no command %q", name, m[1])
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, name := range shown {
		if !typed[name] {
			t.Errorf("no document has the command %q", name)
		}
	}
}

// fieldOf returns the value of a field in a composite literal, or nil.
func fieldOf(lit *ast.CompositeLit, field string) ast.Expr {
	for _, e := range lit.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok && typeName(kv.Key) == field {
			return kv.Value
		}
	}
	return nil
}

// TestSecurityClaimsAreTested checks that each test in docs/dev/security.md exists, and that the page
// names each test of tests/security.
func TestSecurityClaimsAreTested(t *testing.T) {
	page, err := os.ReadFile("../../docs/dev/security.md")
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile("`(Test\\w+)`").FindAllStringSubmatch(string(page), -1)
	if len(named) < 10 {
		t.Fatalf("docs/dev/security.md names %d tests", len(named))
	}
	for _, n := range named {
		if !slices.ContainsFunc([]string{"./tests/security", "./tests/integration", "./tests/external", "./bus/cred", "./cmd/regent", "./embedded", "./manager", "./manager/internal/node/keys", "./manager/web", "./internal/host/private"}, func(dir string) bool { return missingTest(dir, n[1]) == "" }) {
			t.Errorf("docs/dev/security.md: there is no test %s", n[1])
		}
	}
	files, _ := filepath.Glob("../security/*_test.go")
	for _, f := range files {
		src, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing`).FindAllStringSubmatch(string(src), -1) {
			if !strings.Contains(string(page), test[1]) {
				t.Errorf("docs/dev/security.md does not name the test %s", test[1])
			}
		}
	}
}
