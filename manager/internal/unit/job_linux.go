package unit

// The unit of a job runs to its end, once for each stand-in. It has the seal and the tether of a daemon. Its own timer may
// stay enabled: the first start uses up the unit's condition, so systemd skips all others.

import (
	"cmp"
	"context"
	"os"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/systemd"
	"github.com/regent/regent/manager/run/samehost"
)

// onceFormat comes after the unit's own conditions. So the link is gone only if the unit has really started.
const onceFormat = "ExecCondition=+/bin/sh -c '/bin/rm %s || exit " + skipCode + "'\n"

// markFormat lets the node follow the unit's processes into a login: see package leftover.
const markFormat = "TimerSlackNSec=%d\n"

// startJob does not wait, because the start of a oneshot unit is its whole work.
func startJob(ctx context.Context, name string) (st state, err error) {
	for done := (jobStart{}); err == nil; {
		switch done.next() {
		case startMarker:
			done.marked, err = true, withService(ctx, name, systemd.Forever, func(s service) error { return s.startAux(stopMarker) })
		case allowRun: // not inside withService, which may repeat its work
			done.allowed, err = true, systemd.MeetCondition(name)
		case startUnit:
			err = withService(ctx, name, systemd.Forever, func(s service) (err error) {
				_, refused := s.StartUnitContext(s.Ctx, name, "replace", nil)
				st, err = s.state()
				return cmp.Or(refused, err)
			})
			return st, err
		}
	}
	return st, err
}

// awaitJob returns nil if the unit has succeeded, or when ctx ends. While the unit has processes, systemd gets few questions.
// seen is the stop marker of the start. A restart through systemd replaces it.
func awaitJob(ctx context.Context, name string, st *state, seen os.FileInfo) error {
	for ticks := 0; !st.atRest(); ticks++ {
		if !async.Sleep(ctx, systemd.Tick) {
			return nil
		}
		if ticks%20 == 0 || len(samehost.Unit(name).Processes()) == 0 {
			if now, err := stateOf(ctx, name); err == nil {
				*st = now
			}
		}
	}
	_, noLink := os.Lstat(systemd.Condition.Of(name))
	return jobEnd{state: *st, ran: noLink != nil, marked: os.SameFile(seen, markerOf(name))}.failure(name)
}
