package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestReferenceIsCurrent compares the tables of docs/reference.md with the code. With -rewrite it
// updates the tables.
func TestReferenceIsCurrent(t *testing.T) {
	const page = "../../docs/reference.md"
	src, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(src)
	for name, table := range map[string]string{
		"commands":    commandTables(newRoot()),
		"app states":  constantTable(t, "policy/status/document.go", "AppState", "state"),
		"node states": constantTable(t, "policy/status/document.go", "NodeState", "state"),
		"events":      constantTable(t, "policy/audit/event.go", "EventType", "type"),
	} {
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

// commandTables has one table for each section of the help.
func commandTables(root *cobra.Command) string {
	var tables []string
	for _, g := range root.Groups() {
		var table strings.Builder
		table.WriteString(fmt.Sprintf("| %s | meaning |\n|---|---|\n", strings.TrimSuffix(g.Title, ":")))
		for _, c := range root.Commands() {
			if c.GroupID == g.ID {
				table.WriteString(commandRows(c))
			}
		}
		tables = append(tables, table.String())
	}
	return strings.Join(tables, "\n")
}

// commandRows describes a command or its subcommands, with the arguments before the first flag.
func commandRows(c *cobra.Command) (rows string) {
	if c.Hidden {
		return ""
	}
	for _, sub := range c.Commands() {
		rows += commandRows(sub)
	}
	if rows != "" {
		return rows
	}
	use := strings.TrimPrefix(c.Parent().CommandPath()+" "+c.Use, "regent ")
	for _, flag := range []string{" -", " [-", " (-", " [FLAGS]"} {
		use, _, _ = strings.Cut(use, flag)
	}
	return fmt.Sprintf("| `%s` | %s |\n", strings.ReplaceAll(use, "|", `\|`), c.Short)
}

// constantTable lists the constants of a type, each with the comment at the end of its line.
func constantTable(t *testing.T, file, typ, heading string) string {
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
		rows += fmt.Sprintf("| `%s` | %s |\n", strings.Trim(v.Values[0].(*ast.BasicLit).Value, `"`), strings.TrimSpace(v.Comment.Text()))
		return false
	})
	if rows == "" {
		t.Fatalf("%s has no constants of type %s", file, typ)
	}
	return "| " + heading + " | meaning |\n|---|---|\n" + rows
}
