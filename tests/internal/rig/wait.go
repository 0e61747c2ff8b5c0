package rig

import (
	"regexp"
	"testing"
	"time"

	"github.com/regent/regent/internal/testkit/embeddedtest"
)

// Patience is how long a test waits for something that must happen. It only ends a test that has
// failed, so it is far longer than a busy machine needs.
const Patience = 90 * time.Second

// Await waits until ok returns true, and fails the test if that does not happen.
func Await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	AwaitSeeing(t, what, func() (string, bool) { return "", ok() })
}

// AwaitSeeing is like [Await]. If the test fails, it prints what look has seen last.
func AwaitSeeing(t testing.TB, what string, look func() (seen string, ok bool)) {
	t.Helper()
	var seen string
	if !Within(Patience, func() (ok bool) { seen, ok = look(); return ok }) {
		t.Fatalf("not within %v: %s\n%s", Patience, what, seen)
	}
}

// Within reports whether ok returns true before the limit. An expensive ok is called less often, so
// that it leaves the processor to the nodes.
func Within(limit time.Duration, ok func() bool) bool {
	for begun := time.Now(); ; {
		asked := time.Now()
		if ok() {
			return true
		}
		if asked.Sub(begun) >= limit {
			return false
		}
		patient := min(time.Since(begun)/8, 25*time.Millisecond)
		time.Sleep(max(time.Millisecond, patient, min(3*time.Since(asked), 300*time.Millisecond)))
	}
}

// Slow skips a test that is slow and covers a rare case. "make test SLOW=1" runs it.
func Slow(t testing.TB) {
	t.Helper()
	embeddedtest.Slow(t)
}

// slowNotice matches the lines that regent prints only if something takes more than two seconds. A store that
// does not answer counts as slow only if its answer comes in the end.
var slowNotice = regexp.MustCompile(`(?m)^(regent: waiting for |hint: press Ctrl-C |regent: .*(waiting for JetStream|runs here now)|` +
	`regent: .*can't use the records: no answer from JetStream.*\nregent: .*NATS answers again).*\n`)

// WithoutSlowNotices removes the lines that a command adds to its output on a slow machine.
func WithoutSlowNotices(output string) string { return slowNotice.ReplaceAllString(output, "") }

// Check fails the test if there is an error.
func Check(t testing.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}
