package calendar

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestKnownTimes(t *testing.T) {
	for _, c := range []struct{ cron, zone, after, want string }{
		{"47 6\t* * 7", "", "2027-01-01T00:00:00Z", "2027-01-03T06:47:00Z 2027-01-10T06:47:00Z"},
		{"09 08 * FEB Sat-7", "", "2027-01-01T00:00:00Z", "2027-02-06T08:09:00Z 2027-02-07T08:09:00Z 2027-02-13T08:09:00Z"},
		{"0 0 13 * fri", "", "2027-01-08T00:00:00Z", "2027-01-13T00:00:00Z 2027-01-15T00:00:00Z"},
		{"0 0 30 2 mon", "", "2027-01-01T00:00:00Z", "2027-02-01T00:00:00Z"},
		{"0 0 */1 * mon", "", "2027-01-01T00:00:00Z", "2027-01-04T00:00:00Z"},
		{"0 0 29 2 *", "Europe/Berlin", "2096-03-01T00:00:00Z", "2104-02-29T00:00:00+01:00"},
		{"@midnight", "Asia/Kathmandu", "2027-01-01T18:14:59.999Z", "2027-01-02T00:00:00+05:45"},
		{"@yearly", "America/New_York", "2040-12-31T12:00:00Z", "2041-01-01T00:00:00-05:00"},
		{"10,30 2 * * *", "Europe/Berlin", "2027-03-28T00:00:00Z", "2027-03-28T03:00:00+02:00 2027-03-29T02:10:00+02:00"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31T00:00:00Z", "2027-10-31T02:30:00+02:00 2027-11-01T02:30:00+01:00"},
		{"@hourly", "Europe/Berlin", "2027-10-30T23:30:00Z", "2027-10-31T02:00:00+02:00 2027-10-31T02:00:00+01:00"},
		{"0 12 * * *", "Pacific/Apia", "2011-12-29T13:00:00-10:00", "2011-12-31T12:00:00+14:00"},
	} {
		cal, err := New(c.cron, c.zone, time.LoadLocation)
		if err != nil {
			t.Fatal(err)
		}
		at, _ := time.Parse(time.RFC3339, c.after)
		for want := range strings.FieldsSeq(c.want) {
			if at = cal.Next(at); at.Format(time.RFC3339) != want {
				t.Errorf("%v: got %v, want %s", c, at, want)
			}
		}
	}
}

// entry is a random line. The test builds its values together with its text, so it needs no parser.
type entry struct {
	text   [5]string
	values [5][60]bool
}

func randomEntry(r *rand.Rand) (e entry) {
	for i, bounds := range [5][2]int{{0, 59}, {0, 23}, {1, 31}, {1, 12}, {0, 7}} {
		var items []string
		add := func(text string, from, to, step int) {
			for items = append(items, text); from <= to; from += step {
				e.values[i][from] = true
			}
		}
		word := func(n int) string {
			switch named := r.IntN(2) == 0; {
			case named && i == 3:
				return time.Month(n).String()[:3]
			case named && i == 4 && n < 7:
				return time.Weekday(n).String()[:3]
			}
			return fmt.Sprintf("%0*d", r.IntN(3), n)
		}
		low, high, step := bounds[0], bounds[1], 1+r.IntN(5)
		switch kind := r.IntN(8); {
		case kind == 0, i >= 2 && kind > 3, i == 4 && strings.HasPrefix(e.text[2], "*/"):
			add("*", low, high, 1)
		case kind == 1 && (i < 4 || e.text[2] == "*"):
			add(fmt.Sprint("*/", step), low, high, step)
		default:
			from, single := low+r.IntN(4), low+r.IntN(high-low+1) // clocks change in the early hours
			to := from + r.IntN(high-from+1)
			add(fmt.Sprint(word(from), "-", word(to), "/", step), from, to, step)
			add(word(single), single, single, 1)
		}
		e.text[i] = strings.Join(items, ",")
	}
	return e
}

func (e *entry) matches(minute int64) bool {
	t := time.Unix(60*minute, 0).UTC()
	day, weekday := e.values[2][t.Day()], e.values[4][t.Weekday()] || t.Weekday() == time.Sunday && e.values[4][7]
	if e.text[2][0] == '*' || e.text[4][0] == '*' {
		day = day && weekday
	} else {
		day = day || weekday
	}
	return day && e.values[0][t.Minute()] && e.values[1][t.Hour()] && e.values[3][t.Month()]
}

// runs acts like the daemon: it wakes each minute, and remembers the latest minute of the wall clock that it has served.
func (e *entry) runs(from, to time.Time) (times []time.Time) {
	wall := func(t time.Time) int64 { _, offset := t.Zone(); return (t.Unix() + int64(offset)) / 60 }
	served := wall(from)
	for t := from.Add(time.Minute); !t.After(to); t = t.Add(time.Minute) {
		due := false
		if e.text[0][0] == '*' || e.text[1][0] == '*' {
			served = wall(t) - 1
		}
		for ; served < wall(t); served++ {
			due = due || e.matches(served+1)
		}
		if due {
			times = append(times, t)
		}
	}
	return times
}

func TestNextAgreesWithADaemonThatWakesEachMinute(t *testing.T) {
	r, compared := rand.New(rand.NewPCG(1, 2)), 0
	for _, name := range []string{"Europe/Berlin", "Europe/Dublin", "America/St_Johns", "America/Santiago", "America/Havana", "Australia/Lord_Howe", "Antarctica/Troll"} {
		for range 80 {
			e := randomEntry(r)
			cal, err := New(strings.Join(e.text[:], " "), name, time.LoadLocation)
			if err != nil {
				t.Fatal(e.text, err)
			}
			_, change := time.Date(2024+r.IntN(20), time.Month(1+r.IntN(12)), 15, 0, 0, 0, 0, cal.zone).ZoneBounds()
			change = change.Truncate(time.Minute)
			last, end := change.Add(-30*time.Hour), change.Add(30*time.Hour)
			for _, want := range e.runs(last, end) {
				for _, after := range []time.Time{last, last.Add(time.Duration(r.Int64N(int64(want.Sub(last))))), want.Add(-1)} {
					if got := cal.Next(after); !got.Equal(want) {
						t.Fatalf("%v in %s after %v: got %v, want %v", e.text, name, after, got, want)
					}
				}
				last, compared = want, compared+1
			}
			if got := cal.Next(last); !got.After(end) {
				t.Fatalf("%v in %s: the daemon does not run at %v", e.text, name, got)
			}
		}
	}
	if compared < 25_000 {
		t.Errorf("only %d times were compared", compared)
	}
}

var badLines = map[string]string{
	" ":                              "empty",
	"30 2 * *":                       "found 4",
	"daily":                          `write "@daily"`,
	"0 30 2 * * *":                   "seconds or years",
	"0 30 2 ? * MON-FRI":             "seconds or years",
	"30 2 * * * root /usr/bin/x -p1": `write only "30 2 * * *"`,
	"@daily backup":                  `write only "@daily"`,
	"@reboot":                        "remove schedule",
	"@every 5m":                      "unknown name",
	"CRON_TZ=UTC 0 0 * * *":          "key zone",
	"60 * * * *":                     `minute "60"; write 0 to 59`,
	"0 *,24 * * *":                   `hour "24"`,
	"0 0 0 * *":                      "write 1 to 31",
	"0 0 L * *":                      `day of month "L"`,
	"0 0 * mon *":                    "jan to dec",
	"0 0 * * 1#2":                    "sun to sat",
	"1,,2 * * * *":                   `minute ""`,
	"*/0 * * * *":                    "step of zero",
	"5/10 * * * *":                   "write 5-59/10",
	"0 22-2 * * *":                   "22-23,0-2",
	"0 0 * * fri-sun":                "write 5-7",
	"0 0 */2 * mon":                  "ambiguous",
	"0 0 1-7 * */7":                  "ambiguous",
	"0 0 31 2,apr *":                 "never due",
}

func TestBadLinesAreExplained(t *testing.T) {
	for line, want := range badLines {
		if _, err := Parse(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}

func TestZonesOfOneMachineAreRefused(t *testing.T) {
	for _, zone := range []string{"Local", "localtime", "posixrules", "right/UTC", "/etc/localtime", "Europe", "Europe/Berln", "+02:00"} {
		if _, err := New("@daily", zone, time.LoadLocation); err == nil {
			t.Errorf("%s is accepted", zone)
		}
	}
}

func FuzzCalendar(f *testing.F) {
	for line := range badLines {
		f.Add(line, uint32(0))
	}
	f.Add("*/7 2 25-31 3,oct *", uint32(1806195600))
	f.Add("5-55/10 0-3 29 2 sun", uint32(2240568000))
	f.Fuzz(func(t *testing.T, line string, seconds uint32) {
		cal, err := New(line, "Europe/Berlin", time.LoadLocation)
		if err != nil {
			if e, ok := errors.AsType[*Error](err); !ok || e.Hint == "" {
				t.Fatalf("the error has no way out: %v", err)
			}
			return
		}
		after := time.Unix(int64(seconds), 0)
		if next := cal.Next(after); !next.After(after) || next.Second() != 0 || !cal.Next(next.Add(-1)).Equal(next) {
			t.Fatalf("after %v comes %v", after, next)
		}
	})
}
