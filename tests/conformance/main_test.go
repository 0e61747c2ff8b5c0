//go:build linux

package conformance

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// TestMain allows many parallel tests, since scenarios mostly wait. The flag -together limits how
// many run at the same time.
func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", "64"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}
