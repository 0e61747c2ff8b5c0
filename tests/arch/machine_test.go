package arch

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

func TestMachineDoesNotGrow(t *testing.T) {
	const methodsMax = 580
	methods := 0
	for _, f := range loaded(t).in("policy/machine") {
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil && strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*") == "Machine" {
				methods++
			}
		}
	}
	if methods == 0 || methods > methodsMax {
		t.Errorf("Machine has %d methods, at most %d: put the new rule into a part below policy/internal", methods, methodsMax)
	}
}

// The machine imports its parts, so the compiler already keeps them from knowing it.
func TestPartsOfTheMachineOwnTheirState(t *testing.T) {
	imp := exportData(t, loaded(t).fset)
	for _, part := range []string{"lease", "fitness", "crashes", "disk"} {
		pkg, err := imp.Import(module + "/policy/internal/" + part)
		if err != nil {
			t.Fatal(err)
		}
		state := pkg.Scope().Lookup("State").Type().Underlying().(*types.Struct)
		if slices.ContainsFunc(slices.Collect(state.Fields()), (*types.Var).Exported) {
			t.Errorf("%s.State has an exported field: add a transition instead", part)
		}
	}
}
