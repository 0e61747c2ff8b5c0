package service

import (
	"errors"
	"fmt"
)

// JobStart is what a stand-in has done to start a job.
type JobStart struct {
	Marked  bool // the stop marker runs
	Allowed bool // the unit's condition was met. Each time allows one run, which the unit's own timer may start
}

type JobStep int

const (
	StartMarker JobStep = iota
	AllowRun
	StartUnit
)

// Next puts the marker first. If the timer had started the unit already, the marker would wait for the end of that run,
// and would miss a stop.
func (j JobStart) Next() JobStep {
	switch {
	case !j.Marked:
		return StartMarker
	case !j.Allowed:
		return AllowRun
	}
	return StartUnit
}

// JobEnd is a look at the unit of a job that has come to rest.
type JobEnd struct {
	State
	Ran    bool // a start has used up the unit's condition
	Marked bool // see Sight
}

// Failure returns nil if the run has succeeded.
func (j JobEnd) Failure(name string) error {
	switch {
	case !j.Marked:
		return fmt.Errorf("%s %w", name, errCutShort)
	case j.Active == "failed":
		return j.Ending(name)
	case !j.Ran:
		return fmt.Errorf("systemd has skipped %s, because of a condition or a dependency. Run: systemctl status %[1]s", name)
	case j.BySignal: // unless the type is oneshot, systemd calls SIGTERM and three other signals a clean end
		return fmt.Errorf("signal %d has ended the main process of %s", j.Status, name)
	}
	return nil
}

var errCutShort = errors.New("was stopped through systemd, or restarted")
