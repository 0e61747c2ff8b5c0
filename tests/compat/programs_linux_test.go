package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

const module = "github.com/regent/regent"

var firstRelease, version010 = rig.Releases[0].Commit, rig.Releases[1].Commit

// build builds a package below dir as a user would: in a module of its own that requires today's regent.
func build(t *testing.T, dir, pkg string) string {
	t.Helper()
	mod, noMod := os.ReadFile(rig.Path("go.mod"))
	sum, noSum := os.ReadFile(rig.Path("go.sum"))
	text := strings.Replace(string(mod), module, "example.org/user", 1) + fmt.Sprintf("\nrequire %s v0.0.0\nreplace %[1]s => %q\n", module, rig.Path("."))
	rig.Check(t, noMod, noSum, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(text), 0o600), os.WriteFile(filepath.Join(dir, "go.sum"), sum, 0o600))
	return rig.BuildIn(t, dir, pkg)
}

// example is a cluster of three processes of an example of the first release, with the example's own configuration.
type example struct {
	*rig.Host
	program, config string
	clients         map[string]string
	nodes           map[string]*rig.Process
}

func startExample(t *testing.T, name string) *example {
	t.Helper()
	dir, pkg := rig.Source(t, firstRelease, "examples/"+name), "./examples/"+name
	e := &example{Host: rig.NewHost(t), program: build(t, dir, pkg), config: filepath.Join(dir, pkg, "cluster.yaml"), nodes: map[string]*rig.Process{}}
	e.clients = e.Configure("ports.yaml", "lease: 10s", "node1@lxw", "node2@lxw", "node3@lxw") // the lease outlasts a busy machine
	for node := range e.clients {
		e.boot(node)
	}
	e.settles("node1@lxw")
	return e
}

func (e *example) boot(node string) {
	e.nodes[node] = rig.Start(e.T, e.Command(e.program, "-name", node, "-config", e.config, "-config", "ports.yaml", "-data", node, "-cookie-file", "cookie"))
}

// settles waits until the counter runs on a node, and all nodes know that.
func (e *example) settles(node string) {
	e.T.Helper()
	e.UntilAll("the counter on "+node, e.clients, rig.RunsOn("counter", node))
	e.Ready(e.clients, policy.App("counter"))
	e.Until("a cluster at rest", e.clients[node], rig.AtRest)
}

func (e *example) regent(args ...string) {
	e.T.Helper()
	e.Must(append(args, "--server", "tls://"+e.clients["node3@lxw"])...)
}

// prints waits until the counter of a node has printed a line, and returns the groups of the last match.
func (e *example) prints(node, pattern string) (groups []string) {
	e.T.Helper()
	line := regexp.MustCompile("(?m)^counter on " + node + ": " + pattern + "$")
	wait.For(e.T, line.String(), func() bool {
		for _, match := range line.FindAllStringSubmatch(e.nodes[node].Stdout(), -1) {
			groups = match
		}
		return groups != nil
	})
	return groups[1:]
}

func TestOldExampleEmbedded(t *testing.T) {
	e := startExample(t, "embedded")
	e.prints("node1@lxw", `count \d+`)
	e.regent("takeover", "counter", "--to", "node2@lxw")
	e.settles("node2@lxw")
	count := e.prints("node1@lxw", `stopped at ([1-9]\d*): app is being stopped`)[0]
	e.prints("node2@lxw", `started as takeover from "node1@lxw" with epoch \d+ at `+count)

	// A node that is killed hands nothing over, and the state of the epoch before must not come back.
	e.nodes["node2@lxw"].Kill()
	e.prints("node1@lxw", `started as failover from "node2@lxw" with epoch \d+ at 0`)
	e.regent("verify")
}

// The example asks its predecessor for the count, which worked only while two instances could overlap.
func TestOldExampleCounter(t *testing.T) {
	e := startExample(t, "counter")
	e.nodes["node1@lxw"].Says("WARN", "takeover overlap acts as exclusive")
	e.prints("node1@lxw", `count \d+`)
	e.regent("takeover", "counter", "--to", "node2@lxw")
	e.settles("node2@lxw")
	e.prints("node1@lxw", `stopped at \d+`)
	e.nodes["node2@lxw"].Says("WARN", "starts again, as in a failover", "ask the instance on node1@lxw")
	e.prints("node2@lxw", `started as failover from "node1@lxw" at 0`)
	e.prints("node2@lxw", `count 1`)
	e.regent("verify")
}

// lostNames can't come back, because that would break programs for version 0.1.0, or because nothing could use them.
var lostNames = []string{
	"proc.PID.Life", "proc.NodeUp.Life", "proc.NodeDown.Life", // programs compare these structs, and write them without keys
	"proc.Beat", "proc.Beat.Node", "proc.Beat.Life", "proc.Beat.Hidden", "proc.Beat.Leaving", // System.Heard takes another type
}

// Every exported name, field and method of the first release's packages manager and manager/proc must compile.
func TestOldNamesCompile(t *testing.T) {
	old := rig.Source(t, firstRelease, "manager")
	var uses []string
	for dir, pkg := range map[string]string{"manager": "manager", "manager/proc": "proc", "manager/app": "manager"} {
		files, err := filepath.Glob(filepath.Join(old, dir, "*.go"))
		rig.Check(t, err)
		for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			rig.Check(t, err)
			eachExported(file, func(name, use string) {
				owner, _, _ := strings.Cut(name, ".")
				aliased := owner == "Start" || owner == "NATS"
				if (dir != "manager/app" || aliased) && !slices.Contains(lostNames, pkg+"."+name) {
					uses = append(uses, strings.ReplaceAll(use, "PKG", pkg))
				}
			})
		}
	}
	if len(uses) < 300 {
		t.Fatalf("found only %d names", len(uses))
	}
	dir := t.TempDir()
	program := fmt.Sprintf("package main\nimport (\n%q\n%q\n)\nfunc main() {\n%s\n}\n", module+"/manager", module+"/manager/proc", strings.Join(uses, "\n"))
	rig.Check(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o600))
	build(t, dir, ".")
}

// eachExported gives each exported name of a file to found, with a statement that uses it.
func eachExported(file *ast.File, found func(name, use string)) {
	member := func(owner, name string) {
		if ast.IsExported(owner) && ast.IsExported(name) {
			found(owner+"."+name, fmt.Sprintf("_ = func(v PKG.%s) { _ = v.%s }", owner, name))
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv != nil {
				receiver := n.Recv.List[0].Type
				if pointer, ok := receiver.(*ast.StarExpr); ok {
					receiver = pointer.X
				}
				if owner, ok := receiver.(*ast.Ident); ok {
					member(owner.Name, n.Name.Name)
				}
			} else if params := n.Type.TypeParams.NumFields(); n.Name.IsExported() && params > 0 {
				found(n.Name.Name, "_ = PKG."+n.Name.Name+"["+strings.Repeat("int,", params)+"]")
			} else if n.Name.IsExported() {
				found(n.Name.Name, "_ = PKG."+n.Name.Name)
			}
			return false
		case *ast.ValueSpec:
			for _, name := range n.Names {
				if name.IsExported() {
					found(name.Name, "_ = PKG."+name.Name)
				}
			}
			return false
		case *ast.TypeSpec:
			if n.Name.IsExported() {
				found(n.Name.Name, "var _ PKG."+n.Name.Name)
			}
			members := &ast.FieldList{}
			switch def := n.Type.(type) {
			case *ast.StructType:
				members = def.Fields
			case *ast.InterfaceType:
				members = def.Methods
			}
			for _, field := range members.List {
				for _, name := range field.Names {
					member(n.Name.Name, name.Name)
				}
			}
			return false
		}
		return true
	})
}
