package candidate

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestOnlyALeaseThatAnElectionBreaksGetsAWarning(t *testing.T) {
	stock, voters := Servers{Count: 3, Leader: "s1"}, Servers{Count: 3, Leader: "regent@a"}
	for _, c := range []struct {
		lease   time.Duration
		servers Servers
		warns   bool
	}{
		{5 * time.Second, stock, true},
		{14 * time.Second, stock, true},
		{policy.ExternalTTL, stock, false},
		{5 * time.Second, Servers{Count: 1, Leader: "s1"}, false},
		{policy.EmbeddedTTL, voters, false},
		{time.Second, voters, true},
	} {
		config := Config{Lease: policy.NewLease(c.lease, 0)}
		if note, warns := config.ElectionWarning(c.servers); warns != c.warns || warns && !config.MayFearElections() {
			t.Errorf("%v on %+v: %+v", c.lease, c.servers, note)
		}
	}
}
