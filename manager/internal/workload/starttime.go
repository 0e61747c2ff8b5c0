package workload

import (
	"time"

	"github.com/regent/regent/internal/async"
	units "github.com/regent/regent/manager/internal/unit"
	"github.com/regent/regent/manager/run"
)

// startTime gives the start of a unit the time that systemd gives it, so that the node kills no long recovery.
type startTime struct{ unit string }

func startTimeOf(d Definition) []Resource {
	if d.Unit == "" || d.Compose != "" || d.Schedule.IsSet() || d.Checks.StartTimeout > 0 {
		return nil
	}
	return []Resource{startTime{d.Unit}}
}

func (startTime) Refusal() error { return nil }

func (startTime) Problems() Problems { return nil }

// Take renews the time while systemd waits for the unit: each of its commands has the whole time, and a service can ask systemd for more.
func (s startTime) Take(_ Host, i *run.Instance, _ run.Start) (func() error, error) {
	const lookEvery = 5 * time.Second
	go func() {
		for told := false; ; {
			if limit, starting := units.StartTime(i.Ending(), s.unit); limit > 0 && (!told || starting) {
				told = true
				i.AllowStartTime(max(limit, 4*lookEvery))
			}
			if async.ReceiveWithin(i.Ending(), i.Gone(), lookEvery) || i.Ending().Err() != nil || told && async.Closed(i.Started()) {
				return
			}
		}
	}()
	return nil, nil
}
