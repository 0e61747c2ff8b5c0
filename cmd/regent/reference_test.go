package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

// TestReferenceIsCurrent compares the generated lists of docs/reference.md with the code.
// With -rewrite it updates them.
func TestReferenceIsCurrent(t *testing.T) {
	checkGenerated(t, "../../docs/reference.md", map[string]string{
		"commands":    commandIndex(newRoot()),
		"app states":  constantList(t, "policy/status/app.go", "AppState"),
		"node states": constantList(t, "policy/status/nodes.go", "NodeState"),
		"events":      constantList(t, "policy/audit/event.go", "EventType"),
		"proofs":      constantList(t, "policy/death.go", "Proof"),
		"troubles":    troubleList(),
		"alerts":      alertList(t),
	})
}

func TestHelpOfConfigApplyNamesItsKeys(t *testing.T) {
	seen := 0
	for _, k := range config.Keys() {
		path, ofApp := strings.CutPrefix(k.Path, "apps.APP.")
		if name, _, _ := strings.Cut(path, "."); ofApp && config.IsSpecKey(name) {
			if seen++; !strings.Contains(newConfigApply().Long, `"`+name+`"`) {
				t.Errorf("the help lacks the key %s", name)
			}
		}
	}
	if seen == 0 {
		t.Error("found no key of the specification")
	}
}

func checkGenerated(t *testing.T, page string, tables map[string]string) {
	t.Helper()
	src, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(src)
	for name, table := range tables {
		begin, end := "<!-- generated: "+name+" -->\n", "<!-- end: "+name+" -->\n"
		before, rest, ok := strings.Cut(text, begin)
		old, after, ok2 := strings.Cut(rest, end)
		if !ok || !ok2 {
			t.Fatalf("%s lacks the marks %q and %q", page, begin, end)
		}
		if old != table && !*rewriteVerify {
			t.Errorf("the table %q of %s is not that of the code. Run: go test ./cmd/regent -run TestReferenceIsCurrent -rewrite", name, page)
		}
		text = before + begin + table + end + after
	}
	if *rewriteVerify {
		if err := os.WriteFile(page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// troubleList has one list for each level.
func troubleList() string {
	var b strings.Builder
	for _, level := range trouble.Levels {
		fmt.Fprintf(&b, "Level `%s`:\n\n", level)
		for _, r := range trouble.Table {
			if r.Level == level {
				fmt.Fprintf(&b, "- `%s`: %s\n", r.Kind, r.Meaning)
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}

func alertOf(l trouble.Level) string {
	return "RegentTrouble" + strings.ToUpper(string(l[:1])) + string(l[1:])
}

// The alert of a level leaves out exactly the kinds that have another alert, or none.
func TestEachTroubleHasOneAlert(t *testing.T) {
	src, err := os.ReadFile("../../packaging/monitoring/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	rules := map[string]string{}
	for rule := range strings.SplitSeq(string(src), "- alert: ") {
		name, body, _ := strings.Cut(rule, "\n")
		rules[name] = body
	}
	leftOut := map[trouble.Level][]string{}
	for _, r := range trouble.Table {
		alert := cmp.Or(r.Alert, alertOf(r.Level))
		if want := fmt.Sprintf("{severity: %s}", r.Kind.Severity()); alert != trouble.NoAlert && !strings.Contains(rules[alert], want) {
			t.Errorf("%s: the alert %s lacks %s, which regent notify would send", r.Kind, alert, want)
		}
		if r.Alert == "" {
			continue
		}
		leftOut[r.Level] = append(leftOut[r.Level], string(r.Kind))
		if r.Alert != trouble.NoAlert && rules[r.Alert] == "" {
			t.Errorf("%s: there is no alert %s", r.Kind, r.Alert)
		}
	}
	for _, level := range trouble.Levels {
		want := fmt.Sprintf("regent_trouble{level=%q, kind!~%q}", level, strings.Join(leftOut[level], "|"))
		if !strings.Contains(rules[alertOf(level)], want) {
			t.Errorf("the alert %s lacks %s", alertOf(level), want)
		}
	}
}

// alertList lists the alert rules by severity.
func alertList(t *testing.T) string {
	t.Helper()
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, For string
				Labels     struct{ Severity string }
			}
		}
	}
	src, err := os.ReadFile("../../packaging/monitoring/alerts.yaml")
	if err := cmp.Or(err, yaml.Unmarshal(src, &file)); err != nil {
		t.Fatal(err)
	}
	var severities []string
	lists := map[string][]string{}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			severity := r.Labels.Severity
			if lists[severity] == nil {
				severities = append(severities, severity)
			}
			lists[severity] = append(lists[severity], fmt.Sprintf("`%s` (%s)", r.Alert, cmp.Or(r.For, "0s")))
		}
	}
	var b strings.Builder
	for _, severity := range severities {
		fmt.Fprintf(&b, "- **%s:** %s\n", severity, strings.Join(lists[severity], ", "))
	}
	return b.String()
}

// constantList lists the constants of a type, each with the comment at the end of its line.
func constantList(t *testing.T, file, typ string) string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), "../../"+file, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	var rows string
	ast.Inspect(f, func(n ast.Node) bool {
		v, ok := n.(*ast.ValueSpec)
		if !ok || fmt.Sprint(v.Type) != typ {
			return true
		}
		if v.Comment == nil {
			t.Errorf("%s: %s needs a comment at the end of its line, for the reference", file, v.Names[0])
		}
		rows += fmt.Sprintf("- `%s`: %s\n", strings.Trim(v.Values[0].(*ast.BasicLit).Value, `"`), strings.TrimSpace(v.Comment.Text()))
		return false
	})
	if rows == "" {
		t.Fatalf("%s has no constants of type %s", file, typ)
	}
	return rows
}
