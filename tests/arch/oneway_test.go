package arch

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mayRename lists the files that rename something other than a draft of a small file.
var mayRename = []string{
	"internal/host/disk/write.go",
	"embedded/internal/natsd/migrate/migrate.go", "manager/internal/node/voter/seat.go", // directories
	"manager/local/samehost/cleanup_linux.go",                                                            // marks a cleanup as failed
	"manager/internal/storage/file.go",                                                                   // a stamp names its own inode, and stays inside the app's directory
	"manager/internal/storage/dircopy/dir_linux.go", "manager/internal/storage/dircopy/parents_linux.go", // the app's files
	"manager/internal/storage/dircopy/commit_linux.go",   // a plan becomes a record
	"manager/internal/storage/dircopy/keeper_linux.go",   // a record becomes the former one
	"manager/internal/storage/dircopy/listfile_linux.go", // a list is written piece by piece
}

// inProduct visits each node of the code that is shipped.
func inProduct(t *testing.T, visit func(f file, n ast.Node)) {
	for _, f := range loaded(t).files {
		if !f.test && !strings.HasPrefix(f.pkg, "tests/") {
			ast.Inspect(f.ast, func(n ast.Node) bool {
				visit(f, n)
				return true
			})
		}
	}
}

func TestFilesAreReplacedInOneWay(t *testing.T) {
	renames := []string{"Rename", "Renameat", "Renameat2"}
	inProduct(t, func(f file, n ast.Node) {
		if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(renames, s.Sel.Name) && types.ExprString(s.X) != "disk" && !slices.Contains(mayRename, f.path) {
			t.Errorf("%s renames a file. Use disk.Write", f.path)
		}
	})
}

func TestOnePackageNamesTheFilesOfCgroups(t *testing.T) {
	// A shell script that runs without regent has spaces, and does not match.
	name := regexp.MustCompile(`^"\S*(/sys/fs/cgroup|\bcgroup\.[a-z]|\b(cpu|memory|pids)\.(max|stat|events|pressure))\S*"$`)
	inProduct(t, func(f file, n ast.Node) {
		if text, ok := n.(*ast.BasicLit); ok && name.MatchString(text.Value) && f.pkg != "internal/host/cgroup" {
			t.Errorf("%s names %s. Use package cgroup", f.path, text.Value)
		}
	})
}
