package appdata

import (
	"testing"
	"time"
)

const boot = time.Hour

func TestHowLongARoundIsAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		last     bool
		progress Progress
		flows    bool
		want     time.Duration
	}{
		"no standby":              {last: true},
		"all are done":            {last: true, progress: Progress{Done: 2}},
		"one is done":             {last: true, progress: Progress{Done: 1, Pending: 1}, want: 3 * time.Second},
		"the app still runs":      {progress: Progress{Pending: 1}, want: time.Hour},
		"a long last copy":        {last: true, progress: Progress{Pending: 1}, flows: true, want: time.Hour},
		"a last copy hangs":       {last: true, progress: Progress{Pending: 1}, want: 2 * time.Minute},
		"shutdown, early":         {progress: Progress{Pace: Closing, Pending: 1}, flows: true, want: 30 * time.Second},
		"shutdown, last":          {last: true, progress: Progress{Pace: Closing, Pending: 1}, flows: true, want: 4 * time.Minute},
		"an accepted loss, early": {progress: Progress{Pace: Hasty, Pending: 1}},
		"an accepted loss, last":  {last: true, progress: Progress{Pace: Hasty, Pending: 1}, flows: true, want: 5 * time.Second},
	} {
		var m Move
		var waited time.Duration
		for ; waited < time.Hour; waited += time.Second {
			if c.flows {
				c.progress.Bytes++
			}
			m.Ask(boot+waited, c.last)
			m.Note(boot+waited, c.progress)
			if c.last && !m.HoldsRelease() || !c.last && !m.HoldsStop() {
				break
			}
		}
		if waited != c.want {
			t.Errorf("%s: waited %v, want %v", name, waited, c.want)
		}
	}
}

func TestALongEarlyRoundIsRepeated(t *testing.T) {
	for takes, want := range map[time.Duration]int{0: 1, 10 * time.Second: 1, time.Minute: 3} {
		var m Move
		now, asked := boot, map[int64]bool{}
		for m.Ask(now, false); m.HoldsStop(); {
			asked[m.Round().ID] = true
			now += takes
			m.Note(now, Progress{Done: 1})
		}
		if len(asked) != want || !m.HoldsRelease() {
			t.Errorf("%d rounds of %v, want %d; holds the release: %t", len(asked), takes, want, m.HoldsRelease())
		}
		m.Ask(now, true)
		if last := m.Round(); !last.Last || asked[last.ID] {
			t.Errorf("the last round is %+v, after %v", last, asked)
		}
	}
}
