package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

// systems together must build every file of the API.
var systems = []string{"linux", "darwin", "windows"}

// api has the exported names of a module, for each system.
//
// All packages are merged into one. In separate packages, apidiff would take a type that has moved behind an alias
// for another type: it would report the move, and would not compare the fields and methods.
type api map[string]*types.Package

// The merged package has names such as "manager.Node". A prefix tells apidiff whether programs can use the name.
const public, private = "Public·", "private·"

// notForPeople matches these prefixes, and the import path that apidiff puts before a method.
var notForPeople = regexp.MustCompile(`(?:^[^ ·]*\.(\(\*)?)?(?:` + public + `|` + private + `)`)

// broken returns the changes that can break a program.
func broken(old, present api) []string {
	on := map[string][]string{}
	for _, system := range systems {
		for _, c := range apidiff.Changes(old[system], present[system]).Changes {
			if text := notForPeople.ReplaceAllString(c.Message, "$1"); !c.Compatible {
				on[text] = append(on[text], system)
			}
		}
	}
	var changes []string
	for _, text := range slices.Sorted(maps.Keys(on)) {
		if len(on[text]) < len(systems) {
			text += " (" + strings.Join(on[text], ", ") + ")"
		}
		changes = append(changes, text)
	}
	return changes
}

// listed is a package as "go list" describes it.
type listed struct {
	ImportPath, Name, Dir            string
	GoFiles, IgnoredGoFiles, Imports []string
	ImportMap                        map[string]string
	Module                           struct {
		Path string
		Main bool
	}
}

// folder returns the path of a package of the main module, below the module's root.
func (p *listed) folder() string { return strings.TrimPrefix(p.ImportPath, p.Module.Path+"/") }

func (p *listed) promised() bool {
	parts := strings.Split(p.folder(), "/")
	return p.Module.Main && p.Name != "main" && parts[0] != "tests" && parts[0] != "examples" && !slices.Contains(parts, "internal")
}

// loader checks only the declarations of the source. That takes seconds; a build for three systems takes minutes.
type loader struct {
	fset      *token.FileSet
	parsed    map[string]*ast.File
	libraries map[string]*types.Package // by their files and imports, so that versions and systems can share them
}

func newLoader() *loader {
	return &loader{token.NewFileSet(), map[string]*ast.File{}, map[string]*types.Package{}}
}

func (l *loader) load(t *testing.T, dir string) api {
	t.Helper()
	a, built := api{}, map[string]bool{}
	for _, system := range systems {
		all := list(t, dir, system)
		checked := map[string]*types.Package{"unsafe": types.Unsafe}
		for _, p := range all {
			if checked[p.ImportPath] == nil {
				checked[p.ImportPath] = l.check(t, p, checked)
			}
			for _, name := range slices.Concat(p.GoFiles, p.IgnoredGoFiles) {
				if path := p.folder() + "/" + name; p.promised() && !strings.HasSuffix(name, "_test.go") {
					built[path] = built[path] || slices.Contains(p.GoFiles, name)
				}
			}
		}
		a[system] = merge(all, checked)
	}
	for path, ok := range built {
		if !ok {
			t.Errorf("%s is built for none of %q. Add its system to tests/api", path, systems)
		}
	}
	return a
}

// list returns the packages of a module and their libraries. Each comes after its imports.
func list(t *testing.T, dir, system string) (all []*listed) {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command("go", "list", "-deps", "-json=ImportPath,Name,Dir,GoFiles,IgnoredGoFiles,Imports,ImportMap,Module", "./...")
	cmd.Dir, cmd.Stderr, cmd.Env = dir, &stderr, append(os.Environ(), "GOOS="+system, "GOARCH=amd64", "CGO_ENABLED=0", "GOWORK=off")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list for %s: %v\n%s", system, err, &stderr)
	}
	for in := json.NewDecoder(bytes.NewReader(out)); in.More(); {
		all = append(all, &listed{})
		if err := in.Decode(all[len(all)-1]); err != nil {
			t.Fatal(err)
		}
	}
	needed := map[string]bool{}
	for _, p := range slices.Backward(all) {
		if p.promised() || needed[p.ImportPath] {
			for _, path := range append(p.Imports, p.ImportPath) {
				needed[path] = true
			}
		}
	}
	return slices.DeleteFunc(all, func(p *listed) bool { return !needed[p.ImportPath] })
}

type importer func(path string) *types.Package

func (find importer) Import(path string) (*types.Package, error) { return find(path), nil }

func (l *loader) check(t *testing.T, p *listed, checked map[string]*types.Package) *types.Package {
	t.Helper()
	var imports []string
	for _, path := range p.Imports {
		imports = append(imports, fmt.Sprintf("%p", checked[path]))
	}
	key := fmt.Sprint(p.Dir, p.GoFiles, imports)
	if pkg := l.libraries[key]; pkg != nil {
		return pkg
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		path := filepath.Join(p.Dir, name)
		if l.parsed[path] == nil {
			f, err := parser.ParseFile(l.fset, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			l.parsed[path] = f
		}
		files = append(files, l.parsed[path])
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: importer(func(path string) *types.Package {
		return checked[cmp.Or(p.ImportMap[path], path)]
	})}
	pkg, err := config.Check(p.ImportPath, l.fset, files, nil)
	if err != nil {
		t.Fatal(err)
	}
	if !p.Module.Main { // merge changes the others
		l.libraries[key] = pkg
	}
	return pkg
}

// merge moves the names of the main module into one package.
func merge(all []*listed, checked map[string]*types.Package) *types.Package {
	merged := types.NewPackage("", "api")
	for _, p := range all {
		if !p.Module.Main {
			continue
		}
		if p.promised() { // a program can import a package that has no names
			merged.Scope().Insert(types.NewVar(token.NoPos, merged, public+"package "+p.folder(), types.Typ[types.Bool]))
		}
		scope := checked[p.ImportPath].Scope()
		for _, short := range scope.Names() {
			name := private + p.folder() + "." + short
			if p.promised() && token.IsExported(short) {
				name = public + p.folder() + "." + short
			}
			switch o := scope.Lookup(short).(type) {
			case *types.Const:
				merged.Scope().Insert(types.NewConst(o.Pos(), merged, name, o.Type(), o.Val()))
			case *types.Var:
				merged.Scope().Insert(types.NewVar(o.Pos(), merged, name, o.Type()))
			case *types.Func:
				merged.Scope().Insert(types.NewFunc(o.Pos(), merged, name, o.Signature()))
			case *types.TypeName:
				*o = *types.NewTypeName(o.Pos(), merged, name, o.Type()) // in place, because the type points to its name
				merged.Scope().Insert(o)
			}
		}
	}
	return merged
}
