// Package ownprocess runs a test in a process of its own. The test can then run in parallel with others, even if it sets
// environment variables, changes global variables, or checks that no goroutine is left.
package ownprocess

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// childEnv has the name of the test for which this process was started.
const childEnv = "REGENT_TEST_OWN_PROCESS"

// framing matches the lines of the child that "go test" would take for the results of further tests.
var framing = regexp.MustCompile(`(?m)^\s*(=== |--- (PASS|SKIP)|PASS$|FAIL$).*\n`)

// Done runs the test in a new process, in parallel with other tests, and takes over its result. In that process it
// returns false. The arguments are more environment variables for it. Begin the test with:
//
//	if ownprocess.Done(t) {
//		return
//	}
func Done(t *testing.T, env ...string) bool {
	t.Helper()
	if os.Getenv(childEnv) == t.Name() {
		return false
	}
	t.Parallel()
	limit := 10 * time.Minute
	if deadline, ok := t.Deadline(); ok {
		limit = min(limit, time.Until(deadline)*9/10) // a child that hangs must print its goroutines first
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run="+only, fmt.Sprint("-test.short=", testing.Short()), fmt.Sprint("-test.timeout=", limit))
	cmd.Env = append(append(os.Environ(), childEnv+"="+t.Name()), env...)
	out, err := cmd.CombinedOutput()
	_, _ = t.Output().Write(framing.ReplaceAll(out, nil))
	ended := func(how string) bool {
		return err == nil && strings.Contains(string(out), "--- "+how+": "+t.Name()+" (")
	}
	if ended("SKIP") {
		t.Skip("SKIPPED: the test has skipped itself in its own process, for the reason above")
	} else if !ended("PASS") {
		t.Errorf("the test has not passed in its own process: %v", err)
	} else if strings.Contains(string(out), "--- SKIP") {
		t.Log("SKIPPED in part: a subtest has skipped itself") // "go test" does not see the child's subtests
	}
	return true
}
