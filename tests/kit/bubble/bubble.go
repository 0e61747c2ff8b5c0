// Package bubble runs tests in the virtual time of testing/synctest, in a way that the race detector survives.
package bubble

import (
	"testing"
	"testing/synctest"
)

// Test is synctest.Test. With the race detector, the process has only one thread meanwhile.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer limitThreads()()
	synctest.Test(t, test)
}
