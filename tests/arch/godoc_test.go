package arch

import (
	"go/ast"
	"regexp"
	"testing"
)

// "go doc" does not follow an alias, so the comments of package manager repeat the members of these types.
func TestGoDocShowsWhatAnAppImplementsAndGets(t *testing.T) {
	comments, members := map[string]string{}, map[string]*ast.FieldList{}
	for _, f := range append(loaded(t).in("manager"), loaded(t).in("manager/internal/app/run")...) {
		for _, d := range f.Decls {
			decl, _ := d.(*ast.GenDecl)
			for i := 0; decl != nil && i < len(decl.Specs); i++ {
				spec, ok := decl.Specs[i].(*ast.TypeSpec)
				if !ok {
					continue
				}
				switch is := spec.Type.(type) {
				case *ast.SelectorExpr:
					comments[spec.Name.Name] = decl.Doc.Text() + spec.Doc.Text()
				case *ast.StructType:
					members[spec.Name.Name] = is.Fields
				case *ast.InterfaceType:
					members[spec.Name.Name] = is.Methods
				}
			}
		}
	}
	for _, name := range []string{"Application", "Start", "PhaseStarter", "Includer", "PrepStopper", "Stopper", "Predecessor"} {
		for _, m := range members[name].List {
			shown := regexp.MustCompile(`(?m)^\t` + m.Names[0].Name + ` |\b` + m.Names[0].Name + `\(`)
			if !shown.MatchString(comments[name]) {
				t.Errorf("the comment of manager.%s lacks %s", name, m.Names[0].Name)
			}
		}
	}
}
