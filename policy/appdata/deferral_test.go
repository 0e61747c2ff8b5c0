package appdata

import (
	"testing"
	"time"
)

func TestOnlyTheFirstCopyAfterAMoveYieldsToRounds(t *testing.T) {
	const start = time.Hour
	old := Source{Holder: "a@h", Since: 1, Every: 5 * time.Second}
	moved := Source{Holder: "b@h", Since: 2, Every: old.Every}
	with := func(change func(*Source)) Source {
		s := moved
		change(&s)
		return s
	}
	for name, c := range map[string]struct {
		next             Source
		after, roundsAgo time.Duration
		waits            bool
	}{
		"without a move":          {old, 0, 0, false},
		"during other rounds":     {moved, 4 * time.Second, 0, true},
		"after an interval":       {moved, 5 * time.Second, 0, false},
		"when the rounds are old": {moved, time.Second, time.Second, false},
		"for its own round":       {with(func(s *Source) { s.Round.ID = 7 }), 0, 0, false},
		"without usable data":     {with(func(s *Source) { s.Unfit = true }), 0, 0, false},
		"after a stop":            {with(func(s *Source) { s.Final = 2 }), 0, 0, false},
	} {
		var d Deferral
		if d.Until(start, old, start) > start {
			t.Error("the very first copy waits")
		}
		d.Until(start, c.next, start)
		now := start + c.after
		if waits := d.Until(now, c.next, now-c.roundsAgo) > now; waits != c.waits {
			t.Errorf("%s: the copy waits: %v", name, waits)
		}
	}
}
