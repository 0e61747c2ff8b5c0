package lease

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// The store may still have the record with Pair, so two witnesses may expire the session after the short lease.
func TestOnlyAnAcknowledgedWriteEndsTheShortLease(t *testing.T) {
	short, three, two := terms, voters("b", "c"), voters("b")
	short.Short, two.Size = time.Second, 3
	later := at(0).add(short.ShortFence() / 2)
	for acknowledged, from := range map[bool]Moment{false: at(0), true: later} {
		l := New(short, 0)
		write := func(p Panel) (pair bool) {
			var rec policy.SessionRecord
			l.NameWitnesses(at(0).At, &rec, p)
			return rec.Pair > 0
		}
		acknowledge := func(rev policy.Revision) { l.Renewed(at(0).At, Renewal{Sent: at(0), Rev: rev}) }
		write(three)
		l.Begin(at(0).At, "s", 5)
		if acknowledge(5); !write(three) {
			t.Fatal("the node promises no short lease")
		}
		if acknowledge(6); write(two) {
			t.Fatal("the node promises a short lease with one witness")
		}
		if acknowledged {
			acknowledge(7)
		}
		l.Pulse(later, Surroundings{Panel: two})
		if got, want := l.Deadline(), from.add(short.ShortFence()); got != want {
			t.Errorf("acknowledged: %v: deadline %v, want %v", acknowledged, got, want)
		}
	}
}
