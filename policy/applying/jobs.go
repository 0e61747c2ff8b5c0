package applying

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy/config"
)

// JobWarnings compares the jobs of a file with a machine. now is in the machine's zone. unitRestart() returns the
// setting Restart= of a unit, or "" if the unit never restarts.
func JobWarnings(file string, c *config.Config, now time.Time, unitRestart func(unit string) string) (warnings []config.Diagnostic) {
	at := config.Position{File: file}
	for _, a := range c.Apps {
		if !a.Schedule.IsSet() {
			continue
		}
		if c.LacksZone(a.Name) && !isUTC(now) {
			warnings = append(warnings, config.Diagnostic{
				Position: at,
				Message:  fmt.Sprintf("%s has no zone, so its times are UTC, but this machine is in another zone", a.Name),
				Hint:     fmt.Sprintf("for the times that cron would use, write the machine's zone, as in schedule: {cron: %q, zone: Europe/Berlin}. To keep UTC, write zone: UTC", a.Schedule.Cron),
			})
		}
		if a.Unit == "" || a.RestartGiven {
			continue
		}
		if setting := unitRestart(a.Unit); setting != "" {
			warnings = append(warnings, config.Diagnostic{
				Position: at,
				Message:  fmt.Sprintf("%s has Restart=%s, which has no effect while it is the job %s", a.Unit, setting, a.Name),
				Hint:     "to try a failed run again, give the job restart: {max: 3, backoff: 1m}. Otherwise write restart: {max: 0}",
			})
		}
	}
	return warnings
}

// isUTC reports whether the zone of a time is the same as UTC, in winter and in summer.
func isUTC(now time.Time) bool {
	_, offset := now.Zone()
	_, later := now.AddDate(0, 6, 0).Zone()
	return offset == 0 && later == 0
}
