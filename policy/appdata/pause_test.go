package appdata

import (
	"testing"
	"time"
)

func TestAllTriesShareTheAllowance(t *testing.T) {
	const ms = time.Millisecond
	allowed := Allowance{Max: time.Second, Every: 10 * time.Second}
	for name, test := range map[string]struct {
		past             []time.Duration
		now, needs, want time.Duration
	}{
		"a short pause leaves half":    {needs: 20 * ms, want: 475 * ms},
		"a longer one gets a margin":   {needs: 200 * ms, want: 610 * ms},
		"a long one gets all":          {needs: 800 * ms, want: 950 * ms},
		"one that can't succeed":       {needs: 900 * ms},
		"a second try":                 {past: []time.Duration{475 * ms}, needs: 200 * ms, want: 475 * ms},
		"nothing is left":              {past: []time.Duration{475 * ms, 470 * ms}},
		"a pause has overrun":          {past: []time.Duration{2 * time.Second}, now: 7 * time.Second},
		"the next copy, a little soon": {past: []time.Duration{950 * ms}, now: 9 * time.Second, want: 475 * ms},
	} {
		var p Pauses
		for _, took := range test.past {
			p.Note(0, took, "")
		}
		if got := p.Limit(test.now, allowed, test.needs); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestAnOutsiderPreventsPausesForAWhile(t *testing.T) {
	for name, test := range map[string]struct {
		files      []string
		gap, after time.Duration
		want       string
	}{
		"once":              {files: []string{"a"}},
		"twice":             {files: []string{"a", "b"}, gap: time.Second, after: time.Minute, want: "b"},
		"not in a row":      {files: []string{"a", "", "a"}, gap: time.Second},
		"and then no more":  {files: []string{"a", "a", ""}, gap: time.Second},
		"twice, long ago":   {files: []string{"a", "a"}, gap: time.Second, after: 61 * time.Second},
		"twice, each night": {files: []string{"a", "a"}, gap: 24 * time.Hour},
	} {
		var p Pauses
		var now time.Duration
		for _, file := range test.files {
			now += test.gap
			p.Note(now, time.Millisecond, file)
		}
		if got := p.Outsider(now + test.after); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
