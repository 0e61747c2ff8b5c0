package workload

import (
	"cmp"
	"slices"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
)

func canCleanUp(app Definition) error {
	return cmp.Or(osproc.CanCleanUp(), app.user().Check())
}

// newCleanup returns the app's cleanup, or nil. If the previous cleanup failed, it also returns why.
// After a reload, earlier is the cleanup that the app had before.
func newCleanup(app Definition, earlier run.Cleanup, groupsFile string, output func(line string), excerpts osproc.Excerpts) (_ run.Cleanup, failure string) {
	c := &osproc.Cleanup{App: app.Name, Command: app.program(app.Cleanup.Command), Timeout: app.Cleanup.Timeout, GroupsFile: groupsFile, Save: disk.Replace}
	c.Output, c.Excerpts = output, excerpts
	c.Order.InNode = app.InGo != nil
	if app.IsOneshot() {
		c.Unit, c.Timeout = app.Unit, app.Cleanup.Time()
		c.Lenient = !app.Cleanup.Blocks
	}
	group := app.Config.Together(app.Name)
	c.Order.After = group[slices.Index(group, app.Name)+1:]
	if app.hasCleanup() || len(group) > 0 { // only these can wait, and CleanupLaunch looks at all apps
		lease := policy.NewLease(0, 0)
		c.Order.Wait = lease.Late + lease.Kill + app.Config.CleanupLaunch() + app.Config.CleanupTime(c.Order.After...)
	}
	if earlier, ok := earlier.(*osproc.Cleanup); ok { // even without a command: the earlier cleanup may still fail
		c.Replace(earlier)
		return c, ""
	}
	if err := c.Failure(); err != nil {
		return c, err.Error()
	}
	if !app.hasCleanup() && !app.IsOneshot() {
		return nil, ""
	}
	return c, ""
}
