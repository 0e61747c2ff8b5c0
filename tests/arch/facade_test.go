package arch

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// parts lists the parts of a node, below manager/internal. Each may import only those before it.
var parts = []string{"datadir", "roster", "link", "keys", "voter", "guard", "workload", "apps"}

func TestPartsOfANodeImportOnlyEarlierParts(t *testing.T) {
	for i, part := range parts {
		pkg := "manager/internal/" + part
		if refusal(pkg, module+"/manager") == "" {
			t.Errorf("%s may import manager, and so know Node and Options", pkg)
		}
		for _, later := range parts[i+1:] {
			if refusal(pkg, module+"/manager/internal/"+later) == "" {
				t.Errorf("%s may import %s", pkg, later)
			}
		}
		if !slices.ContainsFunc(loaded(t).in(pkg), func(f *ast.File) bool { return strings.HasPrefix(f.Doc.Text(), "Package "+part+" ") }) {
			t.Errorf("%s has no package comment", pkg)
		}
	}
}

func TestManagerIsAFacade(t *testing.T) {
	const linesMax = 3000
	lines := 0
	for _, f := range loaded(t).files {
		if f.pkg == "manager" && !f.test {
			lines += strings.Count(read(t, f.path), "\n")
		}
	}
	if lines == 0 || lines > linesMax {
		t.Errorf("package manager has %d lines, at most %d: move the work into a part below manager/internal", lines, linesMax)
	}
}

// A part gets all that it needs when it is made.
func TestNodeSetsNoFieldOfAPart(t *testing.T) {
	r := loaded(t)
	ofPart := regexp.MustCompile(`^\*(` + strings.Join(parts, "|") + `)\.`)
	var fields []string // of Node
	var targets []ast.Expr
	for _, f := range r.in("manager") {
		for n := range ast.Preorder(f) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.Name == "Node" {
				for _, field := range spec.Type.(*ast.StructType).Fields.List {
					if ofPart.MatchString(types.ExprString(field.Type)) {
						fields = append(fields, field.Names[0].Name)
					}
				}
			} else if assign, ok := n.(*ast.AssignStmt); ok {
				targets = append(targets, assign.Lhs...)
			}
		}
	}
	if len(fields) < len(parts) {
		t.Fatalf("found only these parts in Node: %v", fields)
	}
	patch := regexp.MustCompile(`\.(` + strings.Join(fields, "|") + `)\.`)
	for _, target := range targets {
		if text := types.ExprString(target); patch.MatchString(text) {
			t.Errorf("%v sets %s: give the value to the part's constructor", r.fset.Position(target.Pos()), text)
		}
	}
}
