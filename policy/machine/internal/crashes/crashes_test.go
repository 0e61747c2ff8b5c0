package crashes

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/status"
)

func TestPausesBetweenCrashes(t *testing.T) {
	const loop = -1
	for _, c := range []struct {
		name    string
		limit   policy.Restart // with a backoff of 1 s, within 10 s
		runs    time.Duration
		between func(*State)
		want    []float64 // seconds
	}{
		{"no restarts", policy.Restart{}, 0, nil, []float64{loop}},
		{"a loop begins the count again", policy.Restart{Max: 2}, time.Second, nil, []float64{1, 2, loop, 1}},
		{"long pauses hide no loop", policy.Restart{Max: 8}, time.Second, nil, []float64{1, 2, 4, 8, 16, 32, 64, 64, loop}},
		{"rare crashes", policy.Restart{Max: 1}, time.Minute, nil, []float64{1, 1, 1}},
		{"hangs hide no loop", policy.Restart{Max: 1}, time.Minute, func(s *State) { s.Exclude(time.Minute) }, []float64{1, loop}},
		{"pauses keep growing", policy.Restart{Max: 1, KeepGrowing: true}, time.Minute, nil, []float64{1, 2, 4}},
		{"until they are forgiven", policy.Restart{Max: 1, KeepGrowing: true}, time.Minute, (*State).Forgive, []float64{1, 1}},
		{"a start command", policy.Restart{Max: 1}, 0, (*State).ClaimedAfterStart, []float64{1, 1}},
		{"a reset", policy.Restart{Max: 1, KeepGrowing: true}, 0, (*State).Reset, []float64{1, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var s State
			var got []float64
			c.limit.Backoff, c.limit.Within = time.Second, 10*time.Second
			for now := clock.Instant(time.Hour); len(got) < len(c.want); now = now.Add(c.runs) {
				if at, ok := s.Count(now, c.limit, func(d time.Duration) time.Duration { return d }); ok {
					got, now = append(got, at.Sub(now).Seconds()), at
				} else {
					got = append(got, loop)
				}
				if c.between != nil {
					c.between(&s)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestOnlyAStartAfterAnExitIsARestart(t *testing.T) {
	var s State
	exit := func() { s.Exited(1, status.Exit{}) }
	for i, step := range []struct {
		do       func()
		down     bool
		restarts int
	}{
		{s.Starting, false, 0}, {exit, true, 0}, {s.Starting, false, 1},
		{exit, true, 1}, {s.Starting, false, 2}, {s.RanWell, false, 0},
		{exit, true, 0}, {s.Starting, false, 1}, {exit, true, 1}, {s.Commanded, false, 0}, {s.Starting, false, 0},
	} {
		step.do()
		if got := s.Summary(); got.Down != step.down || got.Restarts != step.restarts {
			t.Fatalf("step %d: %+v", i, got)
		}
	}
}

func TestForgivingNeedsAnUnbrokenHealthyTime(t *testing.T) {
	var s State
	s.Healthy(1)
	s.Exited(1, status.Exit{})
	s.Healthy(2)
	s.Healthy(3)
	for within, want := range map[time.Duration]time.Duration{time.Second: HealthyMin, time.Hour: time.Hour} {
		if got := s.ForgiveAt(policy.Restart{Within: within}).Sub(2); got != want {
			t.Errorf("within %v: after %v, want %v", within, got, want)
		}
	}
}

func TestOnlyARhythmProlongsASeries(t *testing.T) {
	const quick, long = time.Second, 5 * time.Minute
	for _, c := range []struct {
		name  string
		runs  []time.Duration // before each crash
		lasts time.Duration   // after the last one
	}{
		{"a crash loop with long pauses", []time.Duration{quick, quick, quick, quick}, HealthyMin},
		{"two outages", []time.Duration{long, quick, quick, long, quick}, HealthyMin},
		{"a crash every few minutes", []time.Duration{long, long, long}, 2 * long},
	} {
		var s State
		now := clock.Instant(time.Hour)
		for _, ran := range c.runs {
			now = now.Add(ran + 3*time.Minute)
			s.Crashed(now, ran)
		}
		if lasts := s.SeriesEnds().Sub(now); !s.Summary().Recurs || lasts != c.lasts {
			t.Errorf("%s: recurs %t for %v, want %v", c.name, s.Summary().Recurs, lasts, c.lasts)
		}
	}
}
