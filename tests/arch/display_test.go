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

// TestTheStatusSteersNoData checks that the code that copies or stamps learns of the cluster only through machine.SteerData.
// The same holds for the verdict on settings, and machine.SteerSettings.
func TestTheStatusSteersNoData(t *testing.T) {
	const storage, filler = "manager/internal/storage/", "policy/machine/showdetails.go"
	handlers := []string{
		storage, "policy/appdata/", "manager/data.go", "manager/internal/app/apps/data.go",
		"manager/internal/app/workload/data.go", "manager/internal/app/workload/copies.go",
		"manager/internal/app/standbys/settings.go", "policy/standby/verdict.go",
		"tests/sim/copier.go", "tests/sim/copies.go", "tests/machinetest/copier_test.go",
	}
	waysToTheStatus := []string{"Status", "Statuses", "StatusFunc", "AwaitStatus", "View", "viewWithSettings", "reporter"}
	// This field repeats the action. Besides the views, only commands may wait for a round.
	users := map[string][]string{
		"CopyRound": {filler, "policy/status/", "policy/explain/", "manager/remote/", "manager/internal/app/standbys/rehearse.go"},
	}
	r := loaded(t)
	for _, place := range handlers {
		if !slices.ContainsFunc(r.files, func(f file) bool { return f.isIn(place) }) {
			t.Errorf("%s does not exist. Correct the list", place)
		}
	}
	for _, f := range r.files {
		for _, imported := range f.imports() {
			if f.isIn(storage) && (imported == module+"/policy/status" || imported == module+"/policy/machine") {
				t.Errorf("%s imports %s. Add the fact to appdata.Steering", f.path, imported)
			}
		}
		for n := range ast.Preorder(f.ast) {
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			name := selector.Sel.Name
			isView := name == "view" && !f.isIn(storage) // there, a view shows files
			isStatus := f.isIn(handlers...) && (isView || slices.Contains(waysToTheStatus, name))
			isField := users[name] != nil && !f.isIn(users[name]...) && !f.test
			if isStatus || isField {
				t.Errorf("%v: %s only shows. Use appdata.Steering", r.fset.Position(n.Pos()), name)
			}
		}
	}
}

// isIn takes the paths of files, and those of directories with a slash at the end.
func (f *file) isIn(places ...string) bool {
	return slices.ContainsFunc(places, func(place string) bool { return strings.HasPrefix(f.path, place) })
}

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
