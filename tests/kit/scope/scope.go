// Package scope says which target of the Makefile runs a test. A plain "go test" runs them all.
package scope

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// dir is read before a test can change the working directory.
var dir, _ = os.Getwd()

// System leaves a test of a whole system to "make system". The functions that start a cluster call it.
// "make test" sets $TEST_LEFT_TO_SYSTEM to the packages of that target, so no test can fall between the two.
func System(t testing.TB) {
	t.Helper()
	left := strings.Fields(os.Getenv("TEST_LEFT_TO_SYSTEM"))
	if len(left) == 0 {
		return
	}
	if !slices.ContainsFunc(left, func(pkg string) bool { return strings.HasSuffix(filepath.ToSlash(dir), strings.TrimPrefix(pkg, ".")) }) {
		t.Fatal("this test starts a cluster, but \"make system\" would not run it: add its package to MIXED in the Makefile")
	}
	t.Skip("SKIPPED: a whole system: make system")
}

// Slow skips a slow test under "go test -short". Keep a test of the normal case without it.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED: slow: SLOW=1")
	}
}

// Short replaces [testing.Short] in a test that does less under -short, and does not skip itself.
// It says so in the test's log. CI would otherwise take the test for finished, and never run all of it.
func Short(t testing.TB) bool {
	t.Helper()
	if testing.Short() {
		t.Log("SKIPPED in part: slow: SLOW=1")
	}
	return testing.Short()
}
