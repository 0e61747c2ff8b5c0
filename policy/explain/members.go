package explain

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Which members of a group run after a command? A halted member stays stopped, and so do the members that need it.

// haltOf returns the member's own halt.
func haltOf(a *status.App) status.Halt {
	switch {
	case a.Halt != "" || !a.IsOut():
		return a.Halt
	case a.Ended: // a node of 0.7.0 does not send the halt
		return status.HaltEnded
	case a.Order.Is(policy.OrderStop) && a.Order.Name == string(a.Name):
		return status.HaltOrdered
	}
	return ""
}

// withNeeded returns the members that the app needs, and the app.
func withNeeded(a *status.App) []policy.App { return append(slices.Clone(a.Needs), a.Name) }

// appsWhere returns the names of the apps that fit, in the given order.
func appsWhere(d *status.Document, names []policy.App, fits func(*status.App) bool) (apps []policy.App) {
	for _, name := range names {
		if a := d.FindApp(name); a != nil && fits(a) {
			apps = append(apps, name)
		}
	}
	return apps
}

// isHalted reports whether a member stays stopped wherever its group goes.
func isHalted(d *status.Document, a *status.App) bool {
	hasHalt := func(b *status.App) bool { return haltOf(b) != "" }
	return a.StoppedAlone || len(appsWhere(d, withNeeded(a), hasHalt)) > 0
}

// unhalted returns the apps that run, or that the nodes keep trying to run.
func unhalted(d *status.Document, names []policy.App) []policy.App {
	return appsWhere(d, names, func(a *status.App) bool { return !isHalted(d, a) })
}

// startedWith returns the members that a start of the app brings up, in start order.
func startedWith(d *status.Document, a *status.App) []policy.App {
	released := withNeeded(a)
	staysOut := func(b *status.App) bool {
		switch {
		case slices.Contains(released, b.Name):
			return false
		case a.IsOut():
			return haltOf(b) != "" || b.GivenUp || b.Cause == status.CauseGivenUp // a node of 0.7.0 sends only the cause
		}
		return haltOf(b) == status.HaltOrdered // the start of a whole group gives an ended member another try
	}
	return appsWhere(d, a.Group(), func(b *status.App) bool {
		runsOn := a.IsOut() && !b.IsOut()
		return !runsOn && len(appsWhere(d, withNeeded(b), staysOut)) == 0
	})
}

// isCrashing reports whether the app may change its state and its node each second. One restart does not show that.
func isCrashing(a *status.App) bool { return a.Restarts > 1 || a.State == status.AppBackoff }

// crashesInGroup is like isCrashing, but also counts the members that take the app with them when they move.
func crashesInGroup(d *status.Document, a *status.App) bool {
	return len(appsWhere(d, a.Group(), isCrashing)) > 0
}

// addStops names the members that have a process to stop, in the order of their stop.
func (p *Preview) addStops(d *status.Document, members []policy.App) {
	for _, name := range slices.Backward(members) {
		if hosts := d.FindApp(name).RunsOn(); len(hosts) > 0 {
			p.add("%s stops on %s", name, status.ListOf(hosts))
		}
	}
}

// addStayStopped names the members that a start or a move of their group leaves out.
func (p *Preview) addStayStopped(d *status.Document, a *status.App) {
	isLeftOut := func(b *status.App) bool { return isHalted(d, b) && !slices.Contains(p.Apps, b.Name) }
	for _, name := range appsWhere(d, a.Group(), isLeftOut) {
		p.add(staysStopped, name)
	}
}

const staysStopped = "%s stays stopped"
