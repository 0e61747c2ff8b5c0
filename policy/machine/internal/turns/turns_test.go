package turns

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
)

func TestThirtyMoves(t *testing.T) {
	for _, c := range []struct {
		each, all time.Duration
		most      int
	}{
		{each: 200 * time.Millisecond, all: 2 * time.Second, most: 3},
		{each: 900 * time.Millisecond, all: 9 * time.Second, most: 3},
		{each: 1800 * time.Millisecond, all: 4800 * time.Millisecond, most: 21},
		{each: 30 * time.Second, all: 33 * time.Second, most: 30},
	} {
		var s State
		var ends []clock.Instant
		most := 0
		start := clock.Instant(time.Hour)
		for now := start; len(ends) < 30; now = now.Add(100 * time.Millisecond) {
			s.End(now, func(app policy.App) bool { return ends[len(app)-1] <= now })
			for len(ends) < 30 && s.NextAt(now, 3) <= now {
				ends = append(ends, now.Add(c.each))
				app := policy.App(strings.Repeat("a", len(ends))) // the length of the name is the number
				s.Begin(app, now)
				s.Stops(app, now)
			}
			most = max(most, len(s.moves))
		}
		if all := slices.Max(ends).Sub(start); all != c.all || most != c.most {
			t.Errorf("moves of %v take %v in all, with up to %d at once", c.each, all, most)
		}
	}
}
