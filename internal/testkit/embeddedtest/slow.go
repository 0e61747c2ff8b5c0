package embeddedtest

import "testing"

// Slow skips a test that is slow and covers a rare case under "go test -short", which "make test" uses.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
}
