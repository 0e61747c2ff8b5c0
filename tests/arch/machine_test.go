package arch

import (
	"go/types"
	"slices"
	"testing"
)

// The machine imports its parts, so the compiler already keeps them from knowing it.
func TestPartsOfTheMachineOwnTheirState(t *testing.T) {
	imp := exportData(t, loaded(t).fset)
	for _, part := range []string{"lease", "fitness", "crashes", "disk"} {
		pkg, err := imp.Import(module + "/policy/machine/internal/" + part)
		if err != nil {
			t.Fatal(err)
		}
		state := pkg.Scope().Lookup("State").Type().Underlying().(*types.Struct)
		if slices.ContainsFunc(slices.Collect(state.Fields()), (*types.Var).Exported) {
			t.Errorf("%s.State has an exported field: add a transition instead", part)
		}
	}
}
