package appdata

import (
	"strings"
	"testing"
	"time"
)

var usualPauses = Allowance{Max: time.Second, Every: 10 * time.Second}

func TestAllTriesShareTheAllowance(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		past             []time.Duration
		now, needs, want time.Duration
	}{
		"the first one gets all":       {needs: 20 * ms, want: 950 * ms},
		"a long one":                   {needs: 800 * ms, want: 950 * ms},
		"one that can't succeed":       {needs: 900 * ms},
		"a second try":                 {past: []time.Duration{475 * ms}, needs: 200 * ms, want: 475 * ms},
		"nothing is left":              {past: []time.Duration{475 * ms, 470 * ms}},
		"a pause has overrun":          {past: []time.Duration{2 * time.Second}, now: 7 * time.Second},
		"the next copy, a little soon": {past: []time.Duration{950 * ms}, now: 9 * time.Second, want: 950 * ms},
	} {
		var p Pauses
		for _, took := range test.past {
			p.Note(0, took)
		}
		if got := p.Limit(test.now, usualPauses, test.needs); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestWhenAPauseFollowsOneInVain(t *testing.T) {
	const s = time.Second
	heavy := Load{Needs: 800 * time.Millisecond}
	light := Load{Needs: 500 * time.Millisecond}
	for name, test := range map[string]struct {
		good, vain int
		why        Spoiler
		load       Load
		max, want  time.Duration
	}{
		"the same files":              {vain: 1, why: TooSlow, load: heavy, want: 120 * s},
		"the same after good ones":    {good: 9, vain: 1, why: TooSlow, load: heavy, want: 120 * s},
		"the same again":              {vain: 2, why: TooSlow, load: heavy, want: 240 * s},
		"the same for days":           {vain: 99, why: TooSlow, load: heavy, want: 960 * s},
		"calmer files":                {vain: 1, why: TooSlow, load: light, want: 10 * s},
		"calmer, but in vain again":   {vain: 3, why: TooSlow, load: light, want: 40 * s},
		"a higher copy_pause":         {vain: 3, why: TooSlow, load: heavy, max: 2 * s},
		"an outsider goes on":         {vain: 1, why: Escaped, want: 120 * s},
		"an outsider has ended":       {vain: 1, why: Escaped, load: Load{IsCalm: true}},
		"an outsider, by bad luck":    {good: 3, vain: 1, why: Escaped, want: 10 * s},
		"twice in a row is no chance": {good: 3, vain: 2, why: Escaped, want: 240 * s},
	} {
		var p Pauses
		for range test.good {
			p.Succeeded(0)
		}
		for range test.vain {
			p.Failed(0, usualPauses, test.why)
		}
		allowed := usualPauses
		allowed.Max = max(allowed.Max, test.max)
		var got time.Duration
		for got < time.Hour && p.BacksOff(got, allowed, test.load) {
			got += s
		}
		if got != test.want {
			t.Errorf("%s: the next pause may come after %v, want %v", name, got, test.want)
		}
		p.Succeeded(0)
		if p.BacksOff(0, allowed, test.load) || p.WasTooSlow(0) {
			t.Errorf("%s: an instant has not ended the wait", name)
		}
	}
}

func TestOnlySeveralLongPausesAreTight(t *testing.T) {
	var p Pauses
	for i, step := range []struct {
		ms   time.Duration
		want bool
	}{{900, false}, {700, false}, {100, false}, {700, false}, {650, false}, {800, true}, {500, false}} {
		p.Succeeded(step.ms * time.Millisecond)
		if got := p.Warning(3e9, time.Second); (got != "") != step.want {
			t.Errorf("pause %d: got %q", i, got)
		}
	}
}

func TestTwoEndsAfterPausesMakeAnAppFragile(t *testing.T) {
	for ends, want := range map[string]bool{"p": false, "pp": true, "p-p": false, "-pp": true, "pp-": false, "pL": false, "Lp": true} {
		var f Fragility
		for _, end := range ends {
			f.Note(map[rune]End{'p': {true, 1}, 'L': {true, 1000}}[end])
		}
		if f.IsFragile() != want {
			t.Errorf("%s: got %v", ends, !want)
		}
	}
}

func TestAPauseWarningNamesAValueThatSuffices(t *testing.T) {
	const want = "its 8.1 GB of busy data are beyond the limit for instants, because they can't be read within the " +
		"copy_pause of 1s. Raise copy_pause to 4s, or put the data on a shared disk, or let the database replicate itself"
	if got := PauseWarning(8_123_456_789, 1630*time.Millisecond, time.Second); got != want {
		t.Errorf("got %q", got)
	}
	for needs := time.Duration(0); needs < time.Second; needs += time.Millisecond {
		getsNone := new(Pauses).Limit(0, usualPauses, needs) == 0
		if got := PauseWarning(1e9, needs, usualPauses.Max); strings.Contains(got, "beyond") != getsNone {
			t.Fatalf("for %v, the warning is %q", needs, got)
		}
	}
}
