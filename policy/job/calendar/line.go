package calendar

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
)

// Line is the time fields of one line of a crontab. It is due at least once in eight years.
type Line struct {
	minutes, hours, days, months, weekdays set

	eitherDay    bool // neither day field begins with *, so one match is enough
	followsClock bool // the minute or the hour begins with *

	// Surprise is set if cron accepts the line, but its author probably meant something else.
	Surprise *Error
}

// Error says what is wrong with a line or a zone, and what to do.
type Error struct{ Cause, Hint string }

func (e *Error) Error() string { return e.Cause + "; " + e.Hint }

var nicknames = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

const (
	lineMax    = 1000
	fiveFields = `write minute, hour, day of month, month and day of week in quotes, such as "30 2 * * *"`
)

// Parse reads five fields, or a name such as @daily. Each error is an *Error.
func Parse(text string) (Line, error) {
	words, err := split(text)
	if err != nil {
		return Line{}, err
	}
	star := func(i int) bool { return words[i][0] == '*' }
	l := Line{followsClock: star(0) || star(1), eitherDay: !star(2) && !star(4)}
	for i, values := range []*set{&l.minutes, &l.hours, &l.days, &l.months, &l.weekdays} {
		if *values, err = fields[i].parse(words[i]); err != nil {
			return Line{}, err
		}
		if l.Surprise == nil {
			l.Surprise = fields[i].longStep(words[i])
		}
	}
	const allDays, allWeekdays set = 1<<32 - 2, 1<<7 - 1
	if !l.eitherDay && l.days != allDays && l.weekdays != allWeekdays {
		return Line{}, &Error{
			fmt.Sprintf("the day of month %.30q with the day of week %.30q is ambiguous: Debian's cron needs both to match, and other crons only one", words[2], words[4]),
			"write * in one of them. To keep Debian's meaning, let the command test that day itself",
		}
	}
	for day := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC); day.Year() == 2000; day = day.AddDate(0, 0, 1) { // a leap year
		if l.dueOn(day) {
			return l, nil
		}
	}
	return Line{}, &Error{fmt.Sprintf("the line is never due, because month %.30s has no day %.30s", words[3], words[2]), "choose a day that exists. The day comes before the month"}
}

var timeField = lazy.Compile(`(?i)^([\d*?]|sun|mon|tue|wed|thu|fri|sat)([\d*/,#L-]|sun|mon|tue|wed|thu|fri|sat)*$`)

// split returns the five fields.
func split(text string) ([]string, error) {
	words := strings.Fields(text)
	switch {
	case len(text) > lineMax:
		return nil, &Error{fmt.Sprintf("the line is longer than %d bytes", lineMax), fiveFields}
	case len(words) == 0:
		return nil, &Error{"the line is empty", fiveFields}
	case strings.Contains(words[0], "TZ="):
		return nil, &Error{"the line sets a time zone", `use the key zone, as in {cron: "30 2 * * *", zone: Europe/Berlin}`}
	case words[0][0] == '@':
		return expand(words)
	case len(words) == 1 && nicknames["@"+strings.ToLower(words[0])] != "":
		return nil, &Error{words[0] + " needs an @", fmt.Sprintf(`write "@%s"`, strings.ToLower(words[0]))}
	case len(words) < 5:
		return nil, &Error{fmt.Sprintf("expected five fields, found %d in %.60q", len(words), text), fiveFields}
	case slices.ContainsFunc(words[5:], func(w string) bool { return !timeField.MatchString(w) }):
		return nil, hasCommand(words[:5])
	case len(words) > 5:
		return nil, &Error{fmt.Sprintf("expected five fields, found %d: there is no field for seconds or years", len(words)), fiveFields}
	}
	return words, nil
}

func expand(words []string) ([]string, error) {
	switch name := strings.ToLower(words[0]); {
	case name == "@reboot":
		return nil, &Error{"@reboot is not a time", "for a program that runs all the time, remove schedule. Leave a task for each boot to cron or systemd"}
	case nicknames[name] == "":
		return nil, &Error{fmt.Sprintf("unknown name %.30q", words[0]), `write @hourly, @daily, @weekly, @monthly or @yearly, or five fields such as "*/5 * * * *"`}
	case len(words) > 1:
		return nil, hasCommand(words[:1])
	default:
		return strings.Fields(nicknames[name]), nil
	}
}

// hasCommand does not quote the command, which may have a secret.
func hasCommand(times []string) error {
	return &Error{
		"the line continues after its time fields, like a whole crontab line",
		fmt.Sprintf("write only %.80q. The program belongs in the key command, and its user in the key user", strings.Join(times, " ")),
	}
}

func (l Line) dueOn(t time.Time) bool {
	day, weekday := l.days.has(t.Day()), l.weekdays.has(int(t.Weekday()))
	return l.months.has(int(t.Month())) && (day && weekday || l.eitherDay && (day || weekday))
}

// first returns the first matching minute that is not before clock. Both are readings of a wall clock, written as UTC.
func (l Line) first(clock time.Time) time.Time {
	t := clock.Add(time.Minute - 1).Truncate(time.Minute)
	for {
		var step time.Duration
		switch {
		case !l.dueOn(t):
			step = 24 * time.Hour
		case !l.hours.has(t.Hour()):
			step = time.Hour
		case !l.minutes.has(t.Minute()):
			step = time.Minute
		default:
			return t
		}
		t = t.Truncate(step).Add(step)
	}
}
