package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Failback limits when an app moves back to a better node by itself. The zero value sets no limit. It
// never delays a failover or a takeover command.
type Failback struct {
	Delay      Duration `json:"delay,omitempty"`        // since the better node got its lease
	HealthyFor Duration `json:"healthy_for,omitempty"`  // since its connection to the store last failed
	Window     Window   `json:"window,omitempty"`       // empty: at any time of day
	MaxPerHour int      `json:"max_per_hour,omitempty"` // 0: no limit
}

// FailbacksMax is the largest Failback.MaxPerHour. The app's record lists that many times.
const FailbacksMax = 60

func (f Failback) String() string {
	return fmt.Sprintf("{delay: %v, healthy_for: %v, window: %q, max_per_hour: %d}", time.Duration(f.Delay), time.Duration(f.HealthyFor), f.Window, f.MaxPerHour)
}

// Check returns an error if f is invalid.
func (f Failback) Check() error {
	if f.Delay < 0 || f.HealthyFor < 0 || f.MaxPerHour < 0 || f.MaxPerHour > FailbacksMax {
		return fmt.Errorf("failback %v has a number that is out of range", f)
	}
	if f.Window == "" {
		return nil
	}
	_, err := ParseWindow(string(f.Window))
	return err
}

// Wait returns how long the app must still wait before it moves back, and the setting that ends last.
// The better node has had its lease for the time up, and a good connection for the time healthy. The list
// earlier has the times at which the app has moved back before.
func (f Failback) Wait(now Time, up, healthy time.Duration, earlier []Time) (wait time.Duration, setting string) {
	atLeast := func(d time.Duration, name string) {
		if d > wait {
			wait, setting = d, name
		}
	}
	atLeast(time.Duration(f.Delay)-up, "delay")
	atLeast(time.Duration(f.HealthyFor)-healthy, "healthy_for")
	if recent := withinAnHour(earlier, now); f.MaxPerHour > 0 && len(recent) >= f.MaxPerHour {
		atLeast(time.Hour-now.Sub(recent[len(recent)-f.MaxPerHour]), "max_per_hour")
	}
	atLeast(wait+f.Window.opensIn(now.Add(wait)), "window")
	return wait, setting
}

// Count adds a move at the time now to the list of earlier ones, and drops those that no longer matter.
func (f Failback) Count(earlier []Time, now Time) []Time {
	if f.MaxPerHour <= 0 {
		return nil
	}
	all := append(withinAnHour(earlier, now), now)
	return all[max(len(all)-FailbacksMax, 0):]
}

// withinAnHour also drops times that are more than an hour ahead: they come from a wrong clock.
func withinAnHour(times []Time, now Time) []Time {
	return slices.DeleteFunc(slices.Sorted(slices.Values(times)), func(t Time) bool { return now.Sub(t).Abs() >= time.Hour })
}

// Window is a part of each day in UTC, such as "02:00-05:00". It may include midnight.
type Window string

// ParseWindow checks the form HH:MM-HH:MM.
func ParseWindow(s string) (Window, error) {
	if _, _, ok := Window(s).bounds(); !ok {
		return "", fmt.Errorf("invalid window %q: expected two different times of day in UTC, such as 02:00-05:00", s)
	}
	return Window(s), nil
}

func (w Window) bounds() (from, to time.Duration, ok bool) {
	first, second, _ := strings.Cut(string(w), "-")
	from, fromOK := timeOfDay(first)
	to, toOK := timeOfDay(second)
	return from, to, fromOK && toOK && from != to
}

func timeOfDay(text string) (time.Duration, bool) {
	if text == "24:00" {
		return day, true
	}
	t, err := time.Parse("15:04", text)
	return time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute, err == nil
}

const day = 24 * time.Hour

// opensIn returns the time until the window opens, or 0 if it is open. An invalid window is always open.
func (w Window) opensIn(now Time) time.Duration {
	from, to, ok := w.bounds()
	if to < from {
		to += day
	}
	sinceOpening := (now.Sub(0)%day - from + day) % day
	if !ok || sinceOpening < to-from {
		return 0
	}
	return day - sinceOpening
}
