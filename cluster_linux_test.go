package regent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent"
)

func TestAShortLeaseAsksForMain(t *testing.T) {
	c := regent.Cluster{Self: "a", Peers: []string{"a", "b", "c"}, Cookie: newCookie(), Dir: t.TempDir(), Lease: 6 * time.Second}
	if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "Call regent.Main() first in main") {
		t.Errorf("Run returns %v", err)
	}
}
