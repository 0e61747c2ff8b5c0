package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // a container may have no files of time zones

	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/job/calendar"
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

// jobWarnings compares the jobs with this machine. now is in the machine's zone.
func jobWarnings(file string, cfg *config.Config, now time.Time) []config.Diagnostic {
	return applying.JobWarnings(file, cfg, now, local.UnitRestart)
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
	return time.Time{}, usage("--now", "invalid time %.60q", text).WithHint("write RFC 3339 with an offset, such as 2027-03-28T01:45:00+01:00 or 2027-03-28T00:45:00Z")
}
