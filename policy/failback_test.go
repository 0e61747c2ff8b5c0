package policy

import (
	"testing"
	"time"
)

func TestFailbackWaitsForItsLastLimit(t *testing.T) {
	at := func(d time.Duration) Time { return Time(0).Add(100*day + d) }
	const hour, minute = time.Hour, time.Minute
	for _, c := range []struct {
		f       Failback
		now     time.Duration
		earlier []Time
		wait    time.Duration
		setting string
	}{
		{f: Failback{}},
		{f: Failback{Delay: Duration(3 * minute)}, wait: minute, setting: "delay"},
		{f: Failback{Delay: Duration(3 * minute), HealthyFor: Duration(3 * minute)}, wait: 2 * minute, setting: "healthy_for"},
		{f: Failback{Window: "02:00-05:00"}, now: 2 * hour},
		{f: Failback{Window: "02:00-05:00"}, now: 5 * hour, wait: 21 * hour, setting: "window"},
		{f: Failback{Window: "22:00-01:00"}, now: 30 * minute},
		{f: Failback{Window: "22:00-01:00"}, now: 12 * hour, wait: 10 * hour, setting: "window"},
		{f: Failback{Window: "00:00-24:00"}, now: 12 * hour},
		{f: Failback{Window: "02:00-05:00", HealthyFor: Duration(2 * hour)}, now: 4 * hour, wait: 22 * hour, setting: "window"},
		{f: Failback{MaxPerHour: 2}, now: 2 * hour, earlier: []Time{at(30 * minute), at(90 * minute)}},
		{f: Failback{MaxPerHour: 2}, now: 2 * hour, earlier: []Time{at(70 * minute), at(90 * minute)}, wait: 10 * minute, setting: "max_per_hour"},
		{f: Failback{MaxPerHour: 1}, earlier: []Time{at(1000 * day)}},
	} {
		if wait, setting := c.f.Wait(at(c.now), 2*minute, minute, c.earlier); wait != c.wait || setting != c.setting {
			t.Errorf("%v at %v: waits %v for %q, want %v for %q", c.f, c.now, wait, setting, c.wait, c.setting)
		}
	}
}

func TestInvalidWindows(t *testing.T) {
	for _, text := range []string{"", "2-5", "02:00", "02:00-02:00", "25:00-03:00", "02:00-05:00-06:00"} {
		if _, err := ParseWindow(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
