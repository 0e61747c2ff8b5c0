package arch

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

const procinfo = "internal/host/procinfo"

// pathInProc matches a text that begins as a path in /proc, or that could be joined to one.
var pathInProc = regexp.MustCompile(`^/proc(/\S*)?$`)

// unparsed matches the paths in /proc that any package may name, because they have no text to read.
var unparsed = regexp.MustCompile(`^/proc/(self|%d)/(` +
	`exe|cwd|root(%s)?|fd(/.*)?|ns/\w+|` + // links that are opened or executed
	`autogroup|comm|oom_score_adj|timerslack_ns)$`) // settings that are written

// A second parser of a file would have its own mistakes. The table of imports keeps the library procfs in that package too.
func TestFilesInProcAreParsedInOnePackage(t *testing.T) {
	r, inside := loaded(t), 0
	for _, f := range r.files {
		if f.test || matchesAny(testCode, f.pkg) || matches("examples/...", f.pkg) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "appdata.Contains" {
				return false // it only compares two paths
			}
			literal, ok := n.(*ast.BasicLit)
			if !ok {
				return true
			}
			path := strings.Trim(literal.Value, "\"`")
			switch {
			case !pathInProc.MatchString(path), unparsed.MatchString(path):
			case f.pkg == procinfo:
				inside++
			default:
				t.Errorf("%s: only %s may read %s", r.fset.Position(n.Pos()), procinfo, path)
			}
			return true
		})
	}
	if inside == 0 {
		t.Errorf("the test finds nothing in %s either", procinfo)
	}
}
