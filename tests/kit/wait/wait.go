// Package wait is how tests wait for a condition. It works in real and in virtual time.
package wait

import (
	"testing"
	"time"
)

// Patience is how long a test waits for something that must happen. It only ends a test that has
// failed, so it is far longer than a busy machine needs.
const Patience = 90 * time.Second

// For waits until ok returns true, and fails the test if that does not happen.
func For(t testing.TB, what string, ok func() bool) {
	t.Helper()
	Seeing(t, what, func() (string, bool) { return "", ok() })
}

// Seeing is like [For]. If the test fails, it prints what look has seen last.
func Seeing(t testing.TB, what string, look func() (seen string, ok bool)) {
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
