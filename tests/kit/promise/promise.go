// Package promise marks the failures that no second try may hide: two copies at once, a lost acknowledged write,
// a data race, and a panic.
//
// Such a failure adds a line to the file that $TEST_BROKEN_PROMISES names. "make system" fails if that file has a line.
package promise

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Env names the variable with the path of the file.
const Env = "TEST_BROKEN_PROMISES"

// Broken fails the test for good.
func Broken(t testing.TB, format string, args ...any) {
	t.Helper()
	text := fmt.Sprintf(format, args...)
	t.Error("broken promise: " + text)
	if os.Getenv(Env) == "" {
		return
	}
	first, _, _ := strings.Cut(text, "\n")
	f, err := os.OpenFile(os.Getenv(Env), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = fmt.Fprintf(f, "%s: %s\n", t.Name(), first)
		_ = f.Close()
	}
	if err != nil {
		panic(err) // no test runs again after a panic
	}
}

// crash matches the report of a panic, a fatal error or a data race, also behind the prefixes of a journal or a log.
// A panic counts only with its stack, because apps and tests may print the word.
var crash = regexp.MustCompile(`(?s)\b(panic: |panic serving |fatal error: |SIG(SEGV|BUS|ILL|ABRT): ).{0,1000}?.{0,1000}?goroutine \d+ [^\n]{0,80}\[|WARNING: DATA RACE`)

// CheckOutput fails the test for good if the output of a process shows a panic or a data race.
func CheckOutput(t testing.TB, process, output string) {
	t.Helper()
	if !strings.Contains(output, "goroutine ") { // logs can be long, and the pattern is slow
		return
	}
	if at := crash.FindStringIndex(output); at != nil {
		Broken(t, "%s has crashed: %s", process, output[at[0]:min(at[0]+8000, len(output))])
	}
}
