package checkers

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// The session is renewed at second 4, and has the witnesses x and y.
func TestOnlyAnsweredPulsesExtendALease(t *testing.T) {
	for name, c := range map[string]struct {
		pair          string
		onlyShort     bool
		x, y          float64 // the last pulse that each has answered
		gone, expired float64
		broken        string
	}{
		"a rest":                             {"", false, 9, 9, 11.9, 12, ""},
		"late after a rest":                  {"", false, 9, 9, 12.1, 13, "I4"},
		"one witness is silent":              {"", false, 9, 5, 8.1, 12, "I4"},
		"a rest that is too long":            {"", false, 20, 20, 17.1, 23, "I4"},
		"expired too soon after a pulse":     {"", false, 9, 9, 10, 11, "I8"},
		"a short lease with one witness":     {"1s", true, 5, 0, 5.9, 6, ""},
		"late for a short lease":             {"1s", true, 5, 0, 6.1, 7, "I4"},
		"short pulses beyond the long lease": {"1s", true, 9, 9, 7.1, 10, "I4"},
		"a short lease is expired too soon":  {"1s", false, 5, 5, 5.4, 5.5, "I8"},
	} {
		l := sound().Leases["a"]
		l.Short = time.Second
		renewal := session(1, 4, "a", "sa", "live")
		renewal.Node.Witnesses, renewal.Node.Pair = "own x y", c.pair
		h := History{
			Leases: map[string]Lease{"a": l}, Instances: []*trace.Instance{instance("a", 1, 1, c.gone)},
			Records: []trace.Record{renewal, session(2, c.expired, "a", "sa", "expired")},
			Answers: map[string][]trace.Answer{"sa": {{Witness: "x", Sent: second(c.x), Short: c.onlyShort}, {Witness: "y", Sent: second(c.y), Short: c.onlyShort}}},
		}
		var got strings.Builder
		for _, v := range append(h.Fences(), h.Endings()...) {
			got.WriteString(v.Rule)
		}
		if got.String() != c.broken {
			t.Errorf("%s: got %q, want %q", name, got.String(), c.broken)
		}
	}
}
