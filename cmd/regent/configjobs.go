package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // a container may have no files of time zones

	"github.com/regent/regent/internal/calendar"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// dueTimes is what "config check" says about a job.
type dueTimes struct {
	App  policy.App `json:"app"`
	Next [3]string  `json:"next"` // RFC 3339, in the job's zone
}

func (d dueTimes) String() string {
	return fmt.Sprintf("%s is next due at %s", d.App, strings.Join(d.Next[:], " "))
}

// addJobs adds the due times that no earlier file has given.
func (c *configCheck) addJobs(cfg *config.Config, now time.Time) {
	for _, a := range cfg.Apps {
		cal, err := calendar.New(a.Schedule.Cron, a.Schedule.Zone, time.LoadLocation)
		if err != nil { // the app is no job
			continue
		}
		due, t := dueTimes{App: a.Name}, now
		for i := range due.Next {
			t = cal.Next(t)
			due.Next[i] = t.Format(time.RFC3339)
		}
		if !slices.Contains(c.Jobs, due) {
			c.Jobs = append(c.Jobs, due)
		}
	}
}

// warnAboutJobs compares the jobs with this machine. now is in the machine's zone.
func (c *configCheck) warnAboutJobs(file string, cfg *config.Config, now time.Time) {
	for _, a := range cfg.Apps {
		if !a.Schedule.IsSet() {
			continue
		}
		if cfg.LacksZone(a.Name) && !isUTC(now) {
			c.add(file, true, config.Diagnostic{
				Message: fmt.Sprintf("%s has no zone, so its times are UTC, but this machine is in another zone", a.Name),
				Hint:    fmt.Sprintf("for the times that cron would use, write the machine's zone, as in schedule: {cron: %q, zone: Europe/Berlin}. To keep UTC, write zone: UTC", a.Schedule.Cron),
			})
		}
		if a.Unit == "" || a.RestartGiven {
			continue
		}
		if setting := (osproc.Command{Unit: a.Unit}).UnitRestart(); setting != "" {
			c.add(file, true, config.Diagnostic{
				Message: fmt.Sprintf("%s has Restart=%s, which has no effect while it is the job %s", a.Unit, setting, a.Name),
				Hint:    "to try a failed run again, give the job restart: {max: 3, backoff: 1m}. Otherwise write restart: {max: 0}",
			})
		}
	}
}

// isUTC reports whether the zone of a time is the same as UTC, in winter and in summer.
func isUTC(now time.Time) bool {
	_, offset := now.Zone()
	_, later := now.AddDate(0, 6, 0).Zone()
	return offset == 0 && later == 0
}

// parseNow reads the flag --now. It needs an offset, because the jobs and the machine may all have different zones.
func parseNow(text string) (time.Time, error) {
	if text == "" {
		return time.Now(), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700"} {
		if t, err := time.Parse(layout, strings.ToUpper(strings.Replace(text, " ", "T", 1))); err == nil {
			return t, nil
		}
	}
	return time.Time{}, usage("--now", "invalid time %.60q", text).withHint("write RFC 3339 with an offset, such as 2027-03-28T01:45:00+01:00 or 2027-03-28T00:45:00Z")
}
