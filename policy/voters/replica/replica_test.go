package replica

import (
	"testing"
	"time"
)

func TestOnlyLastingFaultsCount(t *testing.T) {
	const s = time.Second
	type report struct {
		at, led, silent time.Duration
		lag             uint64
		want            State
	}
	for name, reports := range map[string][]report{
		"restart":                {{0, 99 * s, s, 0, ""}, {10 * s, 99 * s, 11 * s, 30, ""}, {15 * s, 99 * s, s, 30, ""}, {20 * s, 99 * s, s, 0, ""}},
		"death and return":       {{0, 99 * s, 19 * s, 30, ""}, {5 * s, 99 * s, 24 * s, 40, Down}, {10 * s, 99 * s, s, 40, Behind}, {15 * s, 99 * s, s, 0, ""}},
		"dead across elections":  {{0, 99 * s, 30 * s, 0, Down}, {5 * s, 2 * s, 0, 900, Down}, {10 * s, s, 40 * s, 0, Down}},
		"new leader":             {{0, s, time.Hour, 0, ""}, {5 * s, 6 * s, s, 0, ""}},
		"never heard":            {{0, 5 * s, 0, 900, ""}, {15 * s, 20 * s, 0, 900, Down}},
		"answer during a report": {{0, 99 * s, 0, 0, ""}, {5 * s, 99 * s, 0, 2, ""}},
		"lasting lag":            {{0, 99 * s, s, 50, ""}, {10 * s, 99 * s, s, 60, ""}, {20 * s, 99 * s, s, 70, Behind}, {25 * s, 99 * s, s, 3, ""}},
		"two bursts":             {{0, 99 * s, s, 500, ""}, {10 * s, 99 * s, s, 0, ""}, {20 * s, 99 * s, s, 500, ""}, {time.Hour, 99 * s, s, 500, ""}},
	} {
		var w Watch
		for _, r := range reports {
			w.Observe(time.Unix(1e9, 0).Add(r.at), r.led, []Peer{{Server: "c", Silent: r.silent, Current: r.lag == 0, Lag: r.lag}})
			var got State
			for _, f := range w.Faults() {
				got = f.State
			}
			if got != r.want {
				t.Errorf("%s, at %v: %q, want %q", name, r.at, got, r.want)
			}
		}
	}
}
