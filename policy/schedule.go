package policy

import (
	"errors"
	"fmt"
	"time"

	"github.com/regent/regent/policy/job/calendar"
)

// Schedule says when a job runs. An app whose Schedule is the zero value is no job, and runs all the time.
type Schedule struct {
	Cron    string   `json:"cron"`               // the five time fields of a crontab, or a name such as @daily
	Zone    string   `json:"zone,omitempty"`     // such as Europe/Berlin; empty: UTC
	Timeout Duration `json:"timeout,omitempty"`  // a run that takes longer has failed; 0: no limit
	CatchUp Duration `json:"catch_up,omitempty"` // how late a run may start; 0: one hour
}

// IsSet reports whether the app is a job.
func (s Schedule) IsSet() bool { return s.Cron != "" }

// LatestStart returns how long after its due time a run may still start.
func (s Schedule) LatestStart() time.Duration {
	if s.CatchUp == 0 {
		return time.Hour
	}
	return max(time.Duration(s.CatchUp), time.Minute)
}

// check leaves out the zone, which only the machine can look up.
func (s Schedule) check() error {
	if s == (Schedule{}) {
		return nil
	}
	if s.Timeout < 0 || s.CatchUp < 0 {
		return errors.New("timeout and catch_up must not be negative")
	}
	_, err := calendar.Parse(s.Cron)
	return err
}

// String is a part of Spec.Canonical, so its text must never change.
func (s Schedule) String() string {
	if !s.IsSet() {
		return "none"
	}
	text := fmt.Sprintf("{cron: %q", s.Cron)
	if s.Zone != "" {
		text += ", zone: " + s.Zone
	}
	if s.Timeout != 0 {
		text += fmt.Sprint(", timeout: ", time.Duration(s.Timeout))
	}
	return fmt.Sprintf("%s, catch_up: %v}", text, s.LatestStart())
}
