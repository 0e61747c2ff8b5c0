package apps

import (
	"errors"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// Workload describes an app of a configuration.
func (r *Reloader) Workload(c *config.Config, app *config.App) workload.Workload {
	return workload.Of(r.Runners.definition(c, *app))
}

// CheckTakeover returns why this node, a standby, could not start a group now. It does not rely on the last regular look.
func (r *Reloader) CheckTakeover(group []policy.App) error {
	return lacks.Join(async.Map(group, func(member policy.App) error {
		err := samehost.AwaitDisk(answerMax, func() error { return r.Runners.examine(r.Agent.Config(), member, false) })
		if errors.Is(err, samehost.ErrDiskHangs) {
			err = errNoAnswer
		}
		if err != nil && len(group) > 1 {
			return lacks.Of(string(member), err)
		}
		return err
	})...)
}
