package upgrade

import (
	"flag"
	"os"
	"testing"
)

// TestMain runs four tests at a time even on two cores, because they mostly wait for elections and leases.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // the command line is parsed later, so it still wins
	os.Exit(m.Run())
}
