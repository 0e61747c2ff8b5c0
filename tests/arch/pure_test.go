package arch

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

// pure matches the packages that make all of regent's decisions. Their
// functions must depend only on their arguments.
var pure = []string{"policy/...", "internal/slew"}

// seemsPure has the packages that keep state which no caller can notice. Pure packages may import them.
var seemsPure = []string{"internal/lazy"}

// purePackages lists the packages that match pure.
func purePackages(t *testing.T) (found []string) {
	for _, f := range loaded(t).files {
		if !f.test && matchesAny(pure, f.pkg) && !slices.Contains(found, f.pkg) {
			found = append(found, f.pkg)
		}
	}
	return found
}

// pureMay lists what pure packages may import. It leaves out sync, context, os, net, log, math/rand
// and the like.
var pureMay = []string{
	"bytes", "cmp", "crypto/sha256", "encoding/binary", "encoding/hex", "encoding/json", "errors", "fmt",
	"io/fs", // only for its error values, not for reading files
	"maps", "math", "math/big", "net/netip", "path", "reflect", "regexp", "slices", "strconv", "strings", "time", "unicode", "unicode/utf8",
	"unicode/utf16", "go.yaml.in/yaml/v4", "github.com/adhocore/gronx",
	"golang.org/x/text/encoding/unicode", "golang.org/x/text/transform",
}

// forbidden lists the impure functions of the packages in pureMay.
var forbidden = map[string][]string{
	"time":                      {"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Local", "LoadLocation"},
	"github.com/adhocore/gronx": {"New", "Gronx", "AddTag", "IsValid", "NextTick", "PrevTick"},
	"fmt":                       {"Print", "Printf", "Println", "Scan", "Scanf", "Scanln"},
	"maps":                      {"Keys", "Values", "All", "DeleteFunc"}, // allowed inside slices.Sorted; see sortedAtOnce
}

// TestPolicyPackagesArePure checks the pure packages. They may have no forbidden import, goroutine,
// channel or clock. They may not depend on the order of a map, or change a package variable.
func TestPolicyPackagesArePure(t *testing.T) {
	r := loaded(t)
	imp := exportData(t, r.fset)
	for _, pkg := range purePackages(t) {
		files := r.in(pkg)
		info := newInfo()
		conf := types.Config{Importer: imp}
		if _, err := conf.Check(module+"/"+pkg, r.fset, files, info); err != nil {
			t.Errorf("%s: %v", pkg, err)
			continue
		}
		for _, f := range files {
			p := purity{info: info, report: func(n ast.Node, what string) {
				t.Errorf("%v: %s, in a pure package", r.fset.Position(n.Pos()), what)
			}}
			p.checkFile(f)
		}
	}
}

// exportData imports packages from the build cache, which is much faster than from source.
func exportData(t *testing.T, fset *token.FileSet) types.Importer {
	t.Helper()
	exports, err := exportFiles()
	if err != nil {
		t.Fatal(err)
	}
	return importer.ForCompiler(fset, "gc", func(name string) (io.ReadCloser, error) {
		if exports[name] == "" {
			return nil, fmt.Errorf("no export data for %q", name)
		}
		return os.Open(exports[name])
	})
}

// exportFiles returns the export data of the pure packages and of everything that they import.
var exportFiles = sync.OnceValues(func() (map[string]string, error) {
	cmd := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}}={{.Export}}", "./policy/...")
	cmd.Dir = root
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, fmt.Errorf("go list: %s", exit.Stderr)
	}
	exports := map[string]string{}
	for line := range bytes.Lines(out) {
		name, file, _ := strings.Cut(strings.TrimSpace(string(line)), "=")
		exports[name] = file
	}
	return exports, err
})

// The purity check must reject forbidden code and accept the allowed
// alternatives.
func TestImpureCodeIsDetected(t *testing.T) {
	fset := token.NewFileSet()
	imp := exportData(t, fset)
	for _, c := range []struct{ body, want string }{
		{"for range m {}", "a range over a map, whose order is random (range over slices.Sorted(maps.Keys(m)))"},
		{"for range maps.Keys(m) {}", "maps.Keys"},
		{"for range slices.Sorted(maps.Keys(m)) {}", ""},
		{"_ = time.Now()", "time.Now"},
		{"f := time.Now; _ = f", "time.Now"},
		{"_ = time.Second", ""},
		{"go f()", "a goroutine"},
		{"select {}", "a select"},
		{"var c chan int; _ = c", "a channel"},
		{"state++", "a change of the variable state of its package"},
		{"table[1] = 2", "a change of the variable table of its package"},
		{"state := 1; state++", ""},
	} {
		src := "package p\nimport (\"maps\"; \"slices\"; \"time\")\nvar (m, table map[int]int; state int; _ = maps.Keys[map[int]int]; _ = slices.Max[[]int]; _ time.Time)\nfunc f() { " + c.body + " }"
		f, err := parser.ParseFile(fset, "p.go", src, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		info := newInfo()
		if _, err := (&types.Config{Importer: imp}).Check("p", fset, []*ast.File{f}, info); err != nil {
			t.Fatalf("%s: %v", c.body, err)
		}
		got := ""
		p := purity{info: info, report: func(_ ast.Node, what string) { got = what }}
		p.checkFile(f.Decls[len(f.Decls)-1])
		if got != c.want {
			t.Errorf("%s: found %q, expected %q", c.body, got, c.want)
		}
	}
}

func newInfo() *types.Info {
	return &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}}
}

// purity looks for impure code in syntax trees.
type purity struct {
	info   *types.Info
	report func(n ast.Node, what string)
}

func (p *purity) errorf(n ast.Node, format string, args ...any) {
	p.report(n, fmt.Sprintf(format, args...))
}

func (p *purity) checkFile(n ast.Node) {
	ast.PreorderStack(n, nil, func(n ast.Node, stack []ast.Node) bool {
		p.check(n, stack)
		return true
	})
}

func (p *purity) checkImport(n *ast.ImportSpec) {
	imported := strings.Trim(n.Path.Value, `"`)
	what, ours := local(imported)
	if ours && !matchesAny(slices.Concat(pure, seemsPure), what) || !ours && !slices.Contains(pureMay, imported) {
		p.errorf(n, "import of %s", imported)
	}
}

func (p *purity) check(n ast.Node, stack []ast.Node) {
	switch n := n.(type) {
	case *ast.ImportSpec:
		p.checkImport(n)
	case *ast.GoStmt:
		p.errorf(n, "a goroutine")
	case *ast.SelectStmt:
		p.errorf(n, "a select")
	case *ast.SendStmt:
		p.errorf(n, "a send on a channel")
	case *ast.ChanType:
		p.errorf(n, "a channel")
	case *ast.UnaryExpr:
		if n.Op == token.ARROW {
			p.errorf(n, "a receive from a channel")
		}
	case *ast.RangeStmt:
		p.checkRange(n)
	case *ast.SelectorExpr:
		p.checkUse(n, stack)
	case *ast.AssignStmt:
		if n.Tok != token.DEFINE {
			p.checkWrites(n.Lhs...)
		}
	case *ast.IncDecStmt:
		p.checkWrites(n.X)
	}
}

func (p *purity) checkRange(n *ast.RangeStmt) {
	if isMap(p.info.TypeOf(n.X)) {
		p.errorf(n, "a range over a map, whose order is random (range over slices.Sorted(maps.Keys(m)))")
	}
}

// isMap reports whether a value of type t can be a map.
func isMap(t types.Type) bool {
	if param, ok := t.(*types.TypeParam); ok {
		t = param.Constraint()
	}
	switch u := t.Underlying().(type) {
	case *types.Map:
		return true
	case *types.Interface:
		for embedded := range u.EmbeddedTypes() {
			if union, ok := embedded.(*types.Union); ok && slices.ContainsFunc(slices.Collect(union.Terms()), func(t *types.Term) bool { return isMap(t.Type()) }) {
				return true
			}
		}
	}
	return false
}

// checkUse reports a use of a forbidden function from another package.
func (p *purity) checkUse(n *ast.SelectorExpr, stack []ast.Node) {
	obj := p.info.Uses[n.Sel]
	if obj == nil || obj.Pkg() == nil || obj.Parent() != obj.Pkg().Scope() {
		return // a method or a field
	}
	if slices.Contains(forbidden[obj.Pkg().Path()], obj.Name()) && !p.sortedAtOnce(stack) {
		p.errorf(n, "%s.%s", path.Base(obj.Pkg().Path()), obj.Name())
	}
}

// sortedAtOnce reports whether slices.Sorted gets the result directly. Then the random order of
// maps.Keys does not matter.
func (p *purity) sortedAtOnce(stack []ast.Node) bool {
	if len(stack) < 2 {
		return false
	}
	outer, ok := stack[len(stack)-2].(*ast.CallExpr)
	if !ok {
		return false
	}
	sel, ok := outer.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	obj := p.info.Uses[sel.Sel]
	return obj != nil && obj.Pkg() != nil && obj.Pkg().Path() == "slices" && strings.HasPrefix(obj.Name(), "Sorted")
}

// checkWrites reports changes of package variables. Such a variable would be a hidden argument.
func (p *purity) checkWrites(targets ...ast.Expr) {
	for _, e := range targets {
		id := base(e)
		if id == nil {
			continue
		}
		v, ok := p.info.Uses[id].(*types.Var)
		if ok && !v.IsField() && v.Parent() == v.Pkg().Scope() {
			p.errorf(e, "a change of the variable %s of its package", v.Name())
		}
	}
}

// base returns the variable that an assignment to e changes.
func base(e ast.Expr) *ast.Ident {
	for {
		switch x := e.(type) {
		case *ast.Ident:
			return x
		case *ast.SelectorExpr:
			e = x.X
		case *ast.IndexExpr:
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		case *ast.StarExpr:
			e = x.X
		default:
			return nil
		}
	}
}
