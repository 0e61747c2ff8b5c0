// Package calendar (not for users) says when a line of a crontab is due, as Debian's cron does. It is pure.
package calendar

import (
	"fmt"
	"time"

	"github.com/regent/regent/internal/lazy"
)

// Calendar has the due times of one line in one time zone. Make it with New.
type Calendar struct {
	line Line
	zone *time.Location
}

// Zones looks up a time zone. That reads files, so the caller supplies it: time.LoadLocation.
type Zones func(name string) (*time.Location, error)

// New returns the calendar of a line. An empty zone means UTC, and needs no Zones. Each error is an *Error.
func New(cron, zone string, zones Zones) (Calendar, error) {
	line, err := Parse(cron)
	if err != nil {
		return Calendar{}, err
	}
	location, err := zones.Find(zone)
	if err != nil {
		return Calendar{}, err
	}
	return Calendar{line, location}, nil
}

// Files such as localtime and right/UTC lie among the zones, but differ between machines.
var zoneName = lazy.Compile(`^[A-Z][\w+-]+(/[A-Z][\w+-]+)*$`)

// Find returns a zone that means the same on every machine. Each error is an *Error.
func (zones Zones) Find(name string) (*time.Location, error) {
	const hint = "write a name such as Europe/Berlin or UTC. To list them, run: timedatectl list-timezones"
	switch {
	case name == "", name == "UTC":
		return time.UTC, nil
	case name == "Local", name == "local", name == "localtime":
		return nil, &Error{fmt.Sprintf("the time zone %q can differ between machines", name), hint}
	case zoneName.MatchString(name):
		if location, err := zones(name); err == nil {
			return location, nil
		}
	}
	return nil, &Error{fmt.Sprintf("unknown time zone %.60q", name), hint}
}

// A change of the clocks by this much is no daylight saving: all jobs follow the clock.
const correction = 3 * time.Hour

// Next returns the first due time that is later than after, in the calendar's zone.
//
// If the minute or the hour begins with *, the job follows the clock through a change of daylight saving.
// Otherwise skipped times are due once, at the change, and repeated times only in their first pass.
func (c Calendar) Next(after time.Time) time.Time {
	from := after.Truncate(time.Second).Add(time.Second).In(c.zone)
	for { // one pass for each period in which the zone keeps its offset
		start, end := from.ZoneBounds()
		if !end.IsZero() && !end.After(from) { // on the last day of a leap year, Go can return a period that has ended
			end = from.Add(time.Hour)
		}
		clock := from.UTC().Add(offset(from))
		if before := offset(start.Add(-time.Second)); !start.IsZero() && !c.line.followsClock && (offset(from)-before).Abs() < correction {
			// Continue from what the clock showed before it was changed.
			if reached := start.UTC().Add(before); from.Equal(start) || reached.After(clock) {
				clock = reached
			}
		}
		switch due := c.line.first(clock).Add(-offset(from)).In(c.zone); {
		case due.Before(from):
			return from
		case end.IsZero(), due.Before(end):
			return due
		}
		from = end
	}
}

func offset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}
