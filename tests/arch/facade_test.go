package arch

import (
	"go/ast"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// parts lists the parts of a node, below manager/internal.
var parts = []string{node + "datadir", node + "roster", node + "link", node + "keys", node + "voter", fence + "guard", app + "workload", app + "apps"}

func TestPartsOfANodeSayWhatTheyAre(t *testing.T) {
	for _, pkg := range parts {
		part := path.Base(pkg)
		if !slices.ContainsFunc(loaded(t).in(pkg), func(f *ast.File) bool { return strings.HasPrefix(f.Doc.Text(), "Package "+part+" ") }) {
			t.Errorf("%s has no package comment", pkg)
		}
	}
}

// A part gets all that it needs when it is made.
func TestNodeSetsNoFieldOfAPart(t *testing.T) {
	r := loaded(t)
	var names []string
	for _, pkg := range parts {
		names = append(names, path.Base(pkg))
	}
	ofPart := regexp.MustCompile(`^\*(` + strings.Join(names, "|") + `)\.`)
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
