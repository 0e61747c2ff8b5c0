package unit

// The unit of a job runs to its end, once for each stand-in. It has the seal and the tripwire of a daemon. Its own timer may
// stay enabled: the first start uses up the unit's condition, so systemd skips all others.

import (
	"cmp"
	"context"
	"os"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
)

// onceFormat comes after the unit's own conditions. So the link is gone only if the unit has really started.
const onceFormat = "ExecCondition=+/bin/sh -c '/bin/rm %s || exit " + skipCode + "'\n"

// startJob does not wait, because the start of a oneshot unit is its whole work.
func startJob(ctx context.Context, name string) (st service.State, err error) {
	for done := (service.JobStart{}); err == nil; {
		switch done.Next() {
		case service.StartMarker:
			done.Marked, err = true, withService(ctx, name, systemd.Forever, func(s conn) error { return s.startAux(stopMarker) })
		case service.AllowRun: // not inside withService, which may repeat its work
			done.Allowed, err = true, systemd.MeetCondition(name)
		case service.StartUnit:
			err = withService(ctx, name, systemd.Forever, func(s conn) (err error) {
				refused := s.Other(name).Start(systemd.Replace)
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
func awaitJob(ctx context.Context, name string, st *service.State, seen os.FileInfo) error {
	stirs := systemd.NewStirs()
	for asked := (time.Time{}); !st.AtRest(); {
		if !async.Sleep(ctx, systemd.Tick) {
			return nil
		}
		switch pids := samehost.Unit(name).Processes(); {
		case slices.Contains(pids, st.MainPID) && os.SameFile(seen, markerOf(name)):
			stirs.Await(ctx)
		case len(pids) == 0, time.Since(asked) > 2*time.Second:
			asked = time.Now()
			if now, err := stateOf(ctx, name); err == nil {
				*st = now
			}
		}
	}
	_, noLink := os.Lstat(systemd.Condition.Of(name))
	return service.JobEnd{State: *st, Ran: noLink != nil, Marked: os.SameFile(seen, markerOf(name))}.Failure(name)
}
