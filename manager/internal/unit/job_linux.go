package unit

// The unit of a job runs to its end, once for each stand-in. It has the seal and the tether of a daemon. Its own timer may
// stay enabled: the first start uses up the unit's condition, so systemd skips all others.

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/run/samehost"
)

// onceFormat comes after the unit's own conditions. So the link is gone only if the unit has really started.
const onceFormat = "ExecCondition=+/bin/sh -c '/bin/rm %s || exit " + skipCode + "'\n"

// startJob does not wait, because the start of a oneshot unit is its whole work.
// The witness comes first: if the timer had started the unit already, it would wait for the end of that run.
func startJob(ctx context.Context, name string) (st state, err error) {
	if err := withService(ctx, name, forever, func(s service) error { return s.accompanyBy(witness) }); err != nil {
		return st, err
	}
	if err := meetCondition(name); err != nil { // only once: withService may repeat its work, and each link allows a run
		return st, err
	}
	err = withService(ctx, name, forever, func(s service) (err error) {
		_, refused := s.StartUnitContext(s.ctx, name, "replace", nil)
		st, err = s.state()
		return cmp.Or(refused, err)
	})
	return st, err
}

// awaitJob returns nil if the unit has succeeded, or when ctx ends. While the unit has processes, systemd gets few questions.
func awaitJob(ctx context.Context, name string, st *state) error {
	for ticks := 0; !st.atRest(); ticks++ {
		if !async.Sleep(ctx, tick) {
			return nil
		}
		if ticks%20 == 0 || len(samehost.Unit(name).Processes()) == 0 {
			if now, err := stateOf(ctx, name); err == nil {
				*st = now
			}
		}
	}
	switch _, usedUp := os.Lstat(condition.of(name)); {
	case witnessOf(name) == nil:
		return fmt.Errorf("%s was stopped through systemd", name)
	case st.active == "failed":
		return st.ending(name)
	case usedUp == nil:
		return fmt.Errorf("systemd has skipped %s, because of a condition or a dependency. Run: systemctl status %[1]s", name)
	}
	return nil
}
