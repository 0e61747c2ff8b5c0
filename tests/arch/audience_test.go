package arch

import (
	"go/doc"
	"maps"
	"slices"
	"strings"
	"testing"
)

// Few exported names are made for other programs. A reader must see which,
// and the list of packages on pkg.go.dev shows only the first sentence of each.
func TestPackagesSayWhetherTheyAreMeantForUsers(t *testing.T) {
	comments := map[string]string{}
	for _, f := range loaded(t).files {
		hidden := f.ast.Name.Name == "main" || slices.Contains(strings.Split(f.pkg, "/"), "internal")
		if !f.test && !hidden && !matchesAny([]string{"tests/...", "examples/..."}, f.pkg) {
			comments[f.pkg] += "\n" + f.ast.Doc.Text()
		}
	}
	const yes, no = "This package is meant for users", "(not for users)"
	var forUsers []string
	for _, pkg := range slices.Sorted(maps.Keys(comments)) {
		text := strings.Join(strings.Fields(comments[pkg]), " ")
		first := new(doc.Package).Synopsis(comments[pkg])
		switch {
		case strings.Contains(text, yes) == strings.Contains(first, no):
			t.Errorf("the comment of package %s must either say %q, or have %q in its first sentence", pkg, yes, no)
		case strings.Contains(text, yes):
			forUsers = append(forUsers, pkg)
		}
	}
	if want := []string{".", "bus/proc", "manager", "manager/managertest", "manager/singleton"}; !slices.Equal(forUsers, want) {
		t.Errorf("the packages for users are %q, want %q", forUsers, want)
	}
}
