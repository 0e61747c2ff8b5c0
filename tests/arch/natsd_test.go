package arch

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const natsd = "embedded/internal/natsd"

// privateText matches names of nats-server's files, and texts of its log and of its health check.
var privateText = regexp.MustCompile(`_js_|_meta_|\.idx\b|\.blk\b|index\.db|snapshots/|^"(msgs|snapshots)"$|RAFT|[rc]\]?\)?id:|Violation - |Accept Error|NO quorum|is not current|handshake error`)

// An upgrade of nats-server must need a look at one folder only.
func TestPrivatePartsOfNATSServerStayInOneFolder(t *testing.T) {
	r, inside := loaded(t), 0
	for _, f := range r.files {
		if f.test || matchesAny(testCode, f.pkg) {
			continue
		}
		report := func(at token.Pos, what string) {
			if matches(natsd+"/...", f.pkg) {
				inside++
			} else {
				t.Errorf("%s: %s belongs in %s", r.fset.Position(at), what, natsd)
			}
		}
		for _, group := range f.ast.Comments {
			if slices.ContainsFunc(group.List, func(c *ast.Comment) bool { return strings.HasPrefix(c.Text, "//go:linkname") }) {
				report(group.Pos(), "go:linkname")
			}
		}
		if !matches("embedded/...", f.pkg) {
			continue // the table of imports keeps nats-server away from other folders
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if s, ok := n.(*ast.BasicLit); ok && (s.Value == `"unsafe"` || s.Value == `"reflect"` || privateText.MatchString(s.Value)) {
				report(s.Pos(), s.Value)
			}
			return true
		})
	}
	if inside == 0 {
		t.Errorf("the test finds nothing in %s either", natsd)
	}
}
