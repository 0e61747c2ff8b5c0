package embeddedtest

import (
	"os"
	"testing"
)

// Slow skips a test that is slow and covers a rare case, unless it runs under "make test SLOW=1".
func Slow(t testing.TB) {
	t.Helper()
	if os.Getenv("REGENT_TEST_SLOW") != "1" {
		t.Skip("SKIPPED: slow: make test SLOW=1, or REGENT_TEST_SLOW=1 go test")
	}
}
