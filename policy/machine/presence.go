package machine

// What follows if somebody restarts a member through systemd, as the upgrade of a package does? The member keeps its
// instance, because systemctl must find the unit running when it returns. The members that need it restart:
//
//   - In a restart, they stop first, and start when the member is back. systemd waits for AllowRestart.
//   - After a stop and a start, they restart when the member is back. Their own packages may need them meanwhile.

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
)

// PresenceChanged is only for the instance of a unit.
type PresenceChanged struct {
	Run InstanceID
	policy.Presence
}

// AllowRestart answers each PresenceChanged with policy.Restarting, when those that need the app have stopped.
type AllowRestart struct{ Run InstanceID }

func (AllowRestart) action() {}

// presence is the part of a run that follows policy.Presence.
type presence struct {
	policy.Presence
	isAway bool // a restart has begun, and the unit is not back. Somebody may have turned that restart into a stop
	isHeld bool // systemd waits for AllowRestart
}

// update reports whether those that need the app must restart.
func (p *presence) update(now policy.Presence) (reachesOthers bool) {
	isNews := now.Outage == policy.Restarting || now.Restarts != p.Restarts
	reachesOthers = isNews && !p.isAway
	p.Presence = now
	p.isHeld = now.Outage == policy.Restarting
	p.isAway = p.isHeld || p.isAway && now.Outage != policy.NoOutage
	return reachesOthers
}

func (in PresenceChanged) apply(m *Machine) {
	a := m.touchRun(in.Run)
	if a == nil {
		return
	}
	if a.run.presence.update(in.Presence) {
		for _, b := range m.dependants(a) {
			if m.followsRestart(b) {
				b.run.restart = a.restartsThroughSystemd()
			}
		}
	}
	if a.run.up {
		a.run.pid = in.PID
	}
	m.markChanged()
}

func (a *app) restartsThroughSystemd() string {
	return fmt.Sprintf("%s is restarted through systemd", a.App)
}

// followsRestart reports whether the node restarts a member because of another one. It leaves a unit to whoever has stopped
// it, because its next start could run half of a new package. So it also leaves the members that such a unit needs.
func (m *facts) followsRestart(b *app) bool {
	isStopped := func(c *app) bool { return c.run != nil && c.run.presence.Outage == policy.Stopped }
	if b.run == nil || b.run.idle || b.run.restart != "" {
		return false
	}
	if !b.run.up { // its own start may have asked for the restart, and would do so again
		return false
	}
	return !isStopped(b) && !slices.ContainsFunc(m.dependants(b), isStopped)
}

// awaitsRestartOf reports whether a restart of member b through systemd keeps the app from starting.
// A job's run goes on, because it may have asked for that restart itself, as certbot does.
func (a *app) awaitsRestartOf(b *app) bool {
	hasProgram := a.run != nil && !a.run.idle // followsRestart has decided about it
	return !hasProgram && b.run != nil && b.run.presence.isAway
}

// releaseRestart lets systemd stop the unit when its turn has come.
func (m *Machine) releaseRestart(a *app) {
	if a.run == nil || !a.run.presence.isHeld {
		return
	}
	isLeaving := func(b *app) bool { return b.run != nil && (b.run.restart != "" || b.run.stopping()) }
	if !slices.ContainsFunc(m.dependants(a), isLeaving) {
		a.run.presence.isHeld = false
		m.do(AllowRestart{Run: a.run.id})
	}
}
