package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// Reload has the apps of a node's files after a change. A reload changes no list of nodes, and makes no
// known app local or distributed. Only the cluster's specification decides these things.
type Reload struct {
	Apps    []AppConfig  // all apps, as in Config.Apps
	Renewed []policy.App // these apps restart if they run here
}

const notAppliedYet = "only the files have this app and its nodes, but not the cluster. Run: regent apply"

func (m *Machine) commandReload(c *call) *Refusal {
	c.list, c.lastRun = &m.spec.callers, m.runSeq
	defined := map[policy.App]bool{}
	lacked := slices.DeleteFunc(slices.Clone(m.apps), func(a *app) bool { return a.Spec == nil || m.undefined(a) == nil })
	for _, ac := range c.Reload.Apps {
		defined[ac.App] = true
		m.redefine(ac)
	}
	for _, a := range m.apps {
		if !defined[a.App] {
			m.undefine(a)
		}
	}
	for _, a := range lacked {
		m.followAsNewStandby(a)
	}
	for _, name := range c.Reload.Renewed {
		if a := m.appOf[name]; a != nil {
			if a.run != nil && !a.run.endsForGood() && a.run.goneAt == 0 && !a.run.job.schedule.IsSet() {
				c.restarts = append(c.restarts, a)
			}
			m.renew(a)
		}
	}
	m.touchAll()
	m.markChanged()
	return nil
}

// redefine gives an app its new definition. A new app under "distributed" stays dropped until the
// cluster's specification has the app. Otherwise it would count as a local app, and run on all nodes at once.
func (m *Machine) redefine(ac AppConfig) {
	a := m.appOf[ac.App]
	if a == nil {
		a = m.addApp(AppConfig{App: ac.App, Type: ac.Type})
		a.dropped = true
	}
	isNew := !a.Defined && (ac.Defined || a.dropped && a.Spec == nil)
	if a.restartType == a.Type { // otherwise a command has chosen the type
		a.restartType = ac.Type
	}
	inFiles := ac.Spec
	ac.Spec = a.Spec
	a.AppConfig, a.awaitsApply = ac, a.awaitsApply && inFiles != nil
	if !a.HasAddresses {
		a.fitness.DropReach()
	}
	if !a.HasData {
		a.data = appdata.Report{}
	}
	if isNew {
		a.fitness.InheritCleanup(ac.CleanupError, ac.CleanupFault)
		m.introduce(a, inFiles)
	}
}

// introduce sets up an app that this node could not run before.
func (m *Machine) introduce(a *app, inFiles *policy.Spec) {
	a.permitted = a.permitted && !a.Denied
	if p := m.permits[a.App]; p != nil {
		if permitted, said := p.value.Permit.Of(m.cfg.Self); said {
			a.permitted = permitted
		}
	}
	switch {
	case a.dropped && inFiles != nil:
		if a.awaitsApply = true; a.Spec == nil {
			a.pending = inFiles
			m.distribute(a)
		}
	case a.Spec == nil:
		a.dropped = false
	}
	switch {
	case !a.Start || a.started:
	case a.dropped:
		a.boot = bootDeferred
	case m.phase == PhaseUp:
		m.startAsToldAtBoot(a)
	}
}

// undefine removes an app's definition, unless the app is started here. The app stays in m.apps, because
// answers about it may still arrive.
func (m *Machine) undefine(a *app) {
	if a.started || a.run != nil || a.claim != nil {
		return
	}
	a.Defined, a.Start, a.After, a.awaitsApply = false, false, nil, false
	a.fitness.DropProblem()
	a.dropped = a.dropped || a.Spec == nil
}

// renew restarts an app, and forgets the failures of its old command.
func (m *Machine) renew(a *app) {
	m.head(a).fitness.Reloaded(a.App)
	a.fitness.DropProblem()
	a.crashes.Reset()
	if m.owns(a) { // otherwise it would start with the owner's old settings
		m.forgetEnd(a)
	}
	a.attempt, a.restartAt = attempt{}, 0
	if a.claim != nil {
		a.claim.restart = 0
	}
	if a.run != nil && !a.run.job.schedule.IsSet() { // a job takes the new settings for its next run
		a.run.restart = "its configuration was reloaded"
	}
}

// reloadResult reports whether the restarted apps run again. Only a failed start is an error: another
// command may stop or move an app at any time.
func (m *Machine) reloadResult(c *call) (bool, *Refusal) {
	for _, a := range slices.Clone(c.restarts) {
		done, refusal := m.restartResult(a, c)
		if refusal != nil && refusal.Kind == RefuseFailed {
			return true, refusal
		} else if done {
			c.restarts = slices.DeleteFunc(c.restarts, func(b *app) bool { return b == a })
		}
	}
	return len(c.restarts) == 0, nil
}
