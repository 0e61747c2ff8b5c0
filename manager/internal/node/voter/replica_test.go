package voter

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
)

// If the check of the voter's replica hangs, the status reports the hang instead of waiting.
func TestReplicaOnAHangingDiskIsIncomplete(t *testing.T) {
	var c *replica
	now := machine.Instant(time.Hour)
	if why := c.behind(now); why != "" {
		t.Errorf("a node without a server: %s", why)
	}
	c = &replica{}
	c.lastCheck.Store(&copyCheck{at: now})
	if why := c.behind(now.Add(checkAgeMax)); why != "" {
		t.Errorf("complete a moment ago: %s", why)
	}
	if why := c.behind(now.Add(checkAgeMax + time.Second)); !strings.Contains(why, "for 4s") {
		t.Errorf("an old look says %q", why)
	}
	c.lastCheck.Store(&copyCheck{at: now, behind: "stream catching up"})
	if why := c.behind(now); why != "stream catching up" {
		t.Errorf("it says %q", why)
	}
	c.fault.Store("damaged")
	if why := c.behind(now); why != "stream catching up; damaged" {
		t.Errorf("it says %q", why)
	}
}
