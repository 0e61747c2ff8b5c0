package workload

import (
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	units "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy"
)

// startTime gives the start of a unit the time that systemd gives it, so that the node kills no long recovery.
// It is the last resource, because a mount that hangs must not get that time.
type startTime struct {
	unit    string
	oneshot bool

	told, starting bool
}

func startTimeOf(d Definition) []Resource {
	if d.Unit == "" || d.Compose != "" || d.Schedule.IsSet() || d.Checks.StartTimeout > 0 {
		return nil
	}
	return []Resource{startTime{unit: d.Unit, oneshot: d.IsOneshot()}}
}

func (startTime) Refusal() error { return nil }

func (startTime) Problems() Problems { return nil }

const startLookEvery = 5 * time.Second

func (s startTime) Take(_ Host, i *run.Instance, _ run.Start) (func() error, error) {
	go func() {
		for {
			if more := s.allow(units.StartTime(i.Ending(), s.unit)); more > 0 {
				i.AllowStartTime(more)
			}
			if async.ReceiveWithin(i.Ending(), i.Gone(), startLookEvery) || i.Ending().Err() != nil || s.told && async.Closed(i.Started()) {
				return
			}
		}
	}()
	return nil, nil
}

// allow takes one answer of systemd, and returns the time that the start gets from now on, or 0. The time is renewed while
// systemd waits for the unit: each of its commands has the whole time, and a service can ask systemd for more.
// A oneshot unit has done its work when it is active, so its checks get only the usual time.
func (s *startTime) allow(limit time.Duration, starting bool) time.Duration {
	wasStarting, first := s.starting, !s.told && limit > 0
	if limit > 0 {
		s.told, s.starting = true, starting
	}
	switch {
	case s.oneshot && (starting || wasStarting):
		return policy.Checks{}.HealthGrace()
	case !s.oneshot && limit > 0 && (first || starting):
		return max(limit, 4*startLookEvery)
	}
	return 0
}
