package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestNoDecisionReadsTheDisplay checks that a change in policy/machine/show*.go can't change what a node does. Other
// files may call a function there only if nothing comes back: it has no parameters and no results. CheckRest, which
// the simulation uses to compare two ways to the status, is no decision.
func TestNoDecisionReadsTheDisplay(t *testing.T) {
	const pkg = "policy/machine"
	displayTypes := []string{"App", "AppState", "Cause", "Candidate", "Document", "Node"}
	r, info := loaded(t), newInfo()
	conf := types.Config{Importer: exportData(t, r.fset)}
	checked, err := conf.Check(module+"/"+pkg, r.fset, r.in(pkg), info)
	if err != nil {
		t.Fatal(err)
	}
	shows := func(n interface{ Pos() token.Pos }) bool {
		dir, name := filepath.Split(r.fset.Position(n.Pos()).Filename)
		return strings.HasSuffix(dir, pkg+"/") && strings.HasPrefix(name, "show")
	}
	if !slices.ContainsFunc(r.in(pkg), func(f *ast.File) bool { return shows(f) }) {
		t.Fatal("there is no file show*.go")
	}
	checkRest, _, _ := types.LookupFieldOrMethod(checked.Scope().Lookup("Machine").Type(), true, checked, "CheckRest")
	for id, used := range info.Uses {
		if shows(id) || checkRest.(*types.Func).Scope().Contains(id.Pos()) || used.Pkg() == nil {
			continue
		}
		switch used := used.(type) {
		case *types.Func:
			if sig := used.Signature(); shows(used) && sig.Params().Len()+sig.Results().Len() > 0 {
				t.Errorf("%v: %s is display code. Extract the fact, and let both sides use it", r.fset.Position(id.Pos()), id.Name)
			}
		case *types.TypeName, *types.Const:
			if named, ok := used.Type().(*types.Named); ok && used.Pkg().Name() == "status" && slices.Contains(displayTypes, named.Obj().Name()) {
				t.Errorf("%v: status.%s belongs into show*.go", r.fset.Position(id.Pos()), id.Name)
			}
		}
	}
}
