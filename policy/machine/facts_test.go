package machine

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestAQuestionHasNoEffect(t *testing.T) {
	for _, breach := range readSource(t, "").breaches() {
		t.Error(breach)
	}
}

func TestEffectsOfQuestionsAreFound(t *testing.T) {
	cases := []struct{ code, want string }{
		{"func (m *facts) q0() { m.now++ }", "changes m.now"},
		{"func (m *display) q1() { m.bucket.ready = true }", "changes m.bucket.ready"},
		{"func (m *facts) q2(a *app) { a.started = true }", "changes a.started"},
		{"func (m *facts) q3() { all := m.apps; all[0] = nil }", "changes all[0]"},
		{`func (m *facts) q4() { delete(m.memberOf, "") }`, "changes m.memberOf"},
		{"func (m *facts) q5() { m.disk.Flush() }", "changes s.due"},
		{"func (m *facts) q6(to *Machine) { to.Wake() }", "uses the Machine"},
		{"func (m *facts) q7() Instant { return m.collector.at }", "reads the collector"},
		{"func (m *facts) q8() string { return m.cfg.NewID() }", "uses up an ID"},
		{"func (m *display) q9() int { return len(m.self.said) }", "reads said"},
		{"func (m *display) q10(a *app) bool { return a.req.resolving }", "reads resolving"},
	}
	var code []string
	for _, c := range cases {
		code = append(code, c.code)
	}
	breaches := readSource(t, strings.Join(code, "\n")).breaches()
	for i, c := range cases {
		tells := func(b string) bool {
			return strings.Contains(b, fmt.Sprintf(" q%d ", i)) && strings.Contains(b, c.want)
		}
		if !slices.ContainsFunc(breaches, tells) {
			t.Errorf("%s: want %q in %q", c.code, c.want, breaches)
		}
	}
}

func TestASnapshotShowsTheSameAfterLaterSteps(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(rapidTB{t, rt}, func(n int) int { return rapid.IntRange(0, n-1).Draw(rt, "pick") })
		for range 10 {
			want, later := w.m.Status(), w.m.StatusFunc()
			for range 20 {
				w.turn()
			}
			w.m.shown.apps = nil // the next status takes nothing from the cache
			if got := later(); !reflect.DeepEqual(got, want) {
				rt.Fatalf("the snapshot has changed: %s", difference(want, got))
			}
		}
	})
}

const module = "github.com/regent/regent/"

// source is this package and what it imports from this module, with the types.
type source struct {
	t        *testing.T
	fset     *token.FileSet
	info     *types.Info
	others   types.Importer
	extra    string // more code for this package
	packages map[string]*types.Package
	bodies   map[*types.Func]*ast.BlockStmt
	machine  *types.Package
}

func readSource(t *testing.T, extra string) *source {
	s := &source{t: t, fset: token.NewFileSet(), extra: extra, packages: map[string]*types.Package{}, bodies: map[*types.Func]*ast.BlockStmt{}}
	s.info = &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Selections: map[*ast.SelectorExpr]*types.Selection{},
		Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
	}
	s.others = compiledPackages(t, s.fset)
	s.machine, _ = s.Import(module + "policy/machine")
	return s
}

// compiledPackages imports the dependencies of this package from the build cache.
func compiledPackages(t *testing.T, fset *token.FileSet) types.Importer {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}").Output()
	if err != nil {
		t.Fatal("go list:", err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}

func (s *source) Import(path string) (*types.Package, error) {
	dir, isOurs := strings.CutPrefix(path, module)
	if !isOurs {
		return s.others.Import(path)
	}
	if pkg := s.packages[path]; pkg != nil {
		return pkg, nil
	}
	listed, err := build.ImportDir(filepath.Join("../..", dir), 0)
	if err != nil {
		s.t.Fatal(err)
	}
	var files []*ast.File
	for _, name := range listed.GoFiles {
		files = append(files, s.parse(filepath.Join(listed.Dir, name), nil))
	}
	if dir == "policy/machine" {
		files = append(files, s.parse("extra.go", "package machine\n"+s.extra))
	}
	conf := types.Config{Importer: s}
	s.packages[path], err = conf.Check(path, s.fset, files, s.info)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				s.bodies[s.info.Defs[f.Name].(*types.Func)] = f.Body
			}
		}
	}
	return s.packages[path], nil
}

func (s *source) parse(name string, text any) *ast.File {
	file, err := parser.ParseFile(s.fset, name, text, parser.SkipObjectResolution)
	if err != nil {
		s.t.Fatal(err)
	}
	return file
}

func (s *source) named(name string) *types.Named {
	return s.machine.Scope().Lookup(name).Type().(*types.Named)
}

// asked returns all functions that a method of the type can reach, each with the name of such a method.
func (s *source) asked(typeName string) map[*types.Func]string {
	by := map[*types.Func]string{}
	queue := slices.Collect(s.named(typeName).Methods())
	for _, f := range queue {
		by[f] = f.Name()
	}
	for ; len(queue) > 0; queue = queue[1:] {
		for n := range ast.Preorder(s.bodies[queue[0]]) {
			id, _ := n.(*ast.Ident)
			f, ok := s.info.Uses[id].(*types.Func)
			if ok && by[f.Origin()] == "" && s.bodies[f.Origin()] != nil {
				by[f.Origin()] = by[queue[0]]
				queue = append(queue, f.Origin())
			}
		}
	}
	// The collector may change itself, as long as it tells the questions nothing.
	for f := range s.named("wakeups").Methods() {
		if f.Signature().Results().Len() == 0 {
			delete(by, f)
		}
	}
	return by
}

// state is all that the facts consist of.
type state struct {
	types  map[*types.Named]bool
	fields map[*types.Var]bool
	copied map[*types.Var]bool // the fields of which a snapshot has its own copy
}

func (s *source) state() state {
	st := state{map[*types.Named]bool{}, map[*types.Var]bool{}, map[*types.Var]bool{}}
	st.add(s.named("facts"))
	for _, cloned := range []string{"facts", "app", "run", "claim", "member", "orderRecord"} {
		st.addCopied(s.named(cloned))
	}
	return st
}

func (st state) add(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if !st.types[t] {
			st.types[t] = true
			st.add(t.Underlying())
		}
	case *types.Struct:
		for f := range t.Fields() {
			st.fields[f] = true
			st.add(f.Type())
		}
	case interface{ Elem() types.Type }:
		st.add(t.Elem())
	}
}

// has also takes a pointer to a type.
func (st state) has(t types.Type) bool {
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	named, _ := types.Unalias(t).(*types.Named)
	return st.types[named]
}

// addCopied adds the fields that an assignment of the type copies.
func (st state) addCopied(t types.Type) {
	if fields, ok := t.Underlying().(*types.Struct); ok {
		for f := range fields.Fields() {
			st.copied[f] = true
			st.addCopied(f.Type())
		}
	}
}

// inPlace has the functions that change the elements of their first argument.
var inPlace = []string{
	"delete", "clear", "copy", "sorted.Put", "maps.Copy", "maps.DeleteFunc", "slices.Delete", "slices.DeleteFunc", "slices.Insert",
	"slices.Replace", "slices.Compact", "slices.CompactFunc", "slices.Reverse", "slices.Sort", "slices.SortFunc", "slices.SortStableFunc",
}

// changes returns what a function assigns to, and the lists and maps whose elements it changes by a call.
func changes(body *ast.BlockStmt) (targets, containers []ast.Expr) {
	for n := range ast.Preorder(body) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			targets = append(targets, n.Lhs...)
		case *ast.IncDecStmt:
			targets = append(targets, n.X)
		case *ast.CallExpr:
			if slices.Contains(inPlace, types.ExprString(n.Fun)) {
				containers = append(containers, n.Args[0])
			}
		}
	}
	return targets, containers
}

// fieldOf returns the field that an expression names, or nil. It follows a local variable to its first value.
func (s *source) fieldOf(e ast.Expr, body *ast.BlockStmt) *types.Var {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		return s.fieldOf(e.X, body)
	case *ast.SliceExpr:
		return s.fieldOf(e.X, body)
	case *ast.SelectorExpr:
		if f, ok := s.info.Uses[e.Sel].(*types.Var); ok {
			return f
		}
	case *ast.Ident:
		for n := range ast.Preorder(body) {
			if def, ok := n.(*ast.AssignStmt); ok && len(def.Lhs) == len(def.Rhs) {
				for i, left := range def.Lhs {
					if id, ok := left.(*ast.Ident); ok && s.info.Defs[id] != nil && s.info.Defs[id] == s.info.Uses[e] {
						return s.fieldOf(def.Rhs[i], body)
					}
				}
			}
		}
	}
	return nil
}

// changesState reports whether an assignment reaches the state through a pointer, a list or a map.
func (s *source) changesState(st state, target ast.Expr, body *ast.BlockStmt) bool {
	switch e := ast.Unparen(target).(type) {
	case *ast.StarExpr:
		return st.has(s.info.TypeOf(e))
	case *ast.IndexExpr:
		return st.fields[s.fieldOf(e.X, body)]
	case *ast.SelectorExpr:
		if selection := s.info.Selections[e]; selection != nil && selection.Indirect() {
			if types.Identical(selection.Recv(), types.NewPointer(s.named("display"))) {
				return st.fields[s.fieldOf(e, body)] // the display has fields of its own, too
			}
			return st.has(selection.Recv())
		}
		return s.changesState(st, e.X, body)
	}
	return false
}

// unstable returns the fields that the machine changes under the feet of a snapshot.
func (s *source) unstable(st state) map[*types.Var]bool {
	all := map[*types.Var]bool{}
	for f, body := range s.bodies {
		if !strings.HasPrefix(f.Pkg().Path(), s.machine.Path()) {
			continue
		}
		targets, containers := changes(body)
		for _, target := range targets {
			switch target := target.(type) {
			case *ast.IndexExpr:
				containers = append(containers, target.X)
			case *ast.SelectorExpr:
				field := s.fieldOf(target, body)
				if s.changesState(st, target, body) && !st.copied[field] {
					all[field] = true
				}
			}
		}
		for _, container := range containers {
			if field := s.fieldOf(container, body); st.fields[field] {
				all[field] = true
			}
		}
	}
	// Exported fields belong to records and heartbeats. The machine fills them in only before it keeps them.
	maps.DeleteFunc(all, func(field *types.Var, _ bool) bool { return field.Exported() })
	// What the snapshot replaces is its own.
	snapshot, _, _ := types.LookupFieldOrMethod(s.named("Machine"), true, s.machine, "snapshot")
	replaced, _ := changes(s.bodies[snapshot.(*types.Func)])
	for _, target := range replaced {
		if selector, ok := target.(*ast.SelectorExpr); ok {
			delete(all, s.fieldOf(selector, nil))
		}
	}
	return all
}

// breaches lists what the questions do that they must not.
func (s *source) breaches() (found []string) {
	st := s.state()
	unstable := s.unstable(st)
	collected := slices.Collect(s.named("wakeups").Underlying().(*types.Struct).Fields())
	machine := types.NewPointer(s.named("Machine"))
	shown, all := s.asked("display"), s.asked("facts")
	maps.Copy(all, shown)
	for f, question := range all {
		body := s.bodies[f]
		report := func(n ast.Node, what string) {
			found = append(found, fmt.Sprintf("%v: the question %s %s", s.fset.Position(n.Pos()), question, what))
		}
		targets, containers := changes(body)
		for _, target := range targets {
			if s.changesState(st, target, body) {
				report(target, "changes "+types.ExprString(target))
			}
		}
		for _, container := range containers {
			if st.fields[s.fieldOf(container, body)] {
				report(container, "changes "+types.ExprString(container))
			}
		}
		for n := range ast.Preorder(body) {
			id, _ := n.(*ast.Ident)
			switch v, ok := s.info.Uses[id].(*types.Var); {
			case !ok:
			case types.Identical(v.Type(), machine):
				report(n, "uses the Machine")
			case slices.Contains(collected, v):
				report(n, "reads the collector")
			case st.fields[v] && v.Name() == "NewID":
				report(n, "uses up an ID")
			case unstable[v] && shown[f] != "":
				report(n, "reads "+v.Name()+", which the machine changes while a snapshot shares it")
			}
		}
	}
	slices.Sort(found)
	return found
}
