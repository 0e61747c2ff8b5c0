package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// SteerData tells the part that stamps and copies an app's data about a change. A step has at most one for each app.
type SteerData struct {
	App policy.App
	appdata.Steering
}

func (SteerData) action() {}

// dataSteerer sends SteerData and SteerSettings. It decides nothing else, so it runs after the last round of a step.
type dataSteerer struct {
	hadLease bool
	stale    bool // a node has changed. That concerns the apps at rest too
}

func (d *dataSteerer) steer(m *Machine) {
	if !d.hadLease && m.lease.Holder() != "" {
		d.hadLease = true
		d.stale = true
	}
	apps := m.agenda.apps
	if d.stale {
		apps = m.apps
	}
	d.stale = false
	for _, a := range apps {
		if s := d.steeringOf(m, a); !s.Equal(a.steering) {
			a.steering = s
			m.noteDecided(a)
			m.do(SteerData{a.App, s})
		}
		if s := m.settingsSteering(a); !s.Equal(a.toldSettings) {
			a.toldSettings = s
			m.noteDecided(a)
			m.do(SteerSettings{a.App, s})
		}
	}
}

func (d *dataSteerer) steeringOf(m *Machine, a *app) (s appdata.Steering) {
	if a.rec != nil {
		s.Stranded = a.rec.Stranded
		s.Escaped = a.escapedOn(m.cfg.Self)
		s.Unfiled = a.rec.Unfiled
	}
	if len(s.Unfiled) > 0 {
		s.RanLast = a.lastNode()
	}
	// Without the key "data" here, a start still stamps its mounts, and a standby is still told why it gets no copy.
	hasData := func(_ *member, ab *AppHeartbeat) bool { return ab.Data.State != "" }
	if a.Spec == nil || !a.HasData && !m.anyReport(a, hasData) {
		return s
	}
	isOwned := a.run != nil || a.rec != nil && m.live(a.rec.Owner)
	if a.dropped && !a.awaitsApply && !isOwned {
		return s
	}
	s.Nodes = a.Spec.Nodes()
	s.Owns = m.owns(a)
	s.Round = m.keepingOf(a).roundFor(a)
	rank := slices.Index(s.Nodes, m.cfg.Self)
	s.Looks = rank >= 0 && d.hadLease
	s.FailsAlone = m.keepingOf(a).failsAlone()
	s.WasFresh = a.compared.IsFresh(m.cfg.Self, a.data.Holder)
	differs := m.differsOn(a, m.cfg.Self)
	for i, n := range s.Nodes {
		isWorse := i > rank
		if m.differsOn(a, n) != differs {
			isWorse = !differs
		}
		theirs := m.dataOn(a, n)
		s.Highest = max(s.Highest, theirs.Start)
		if isWorse && theirs.Copy.Made != 0 {
			s.Worse = append(s.Worse, appdata.Copy{Node: n, Made: theirs.Copy.Made})
		}
	}
	for _, mb := range m.members {
		if mb.mayAnswer() {
			s.Reachable = append(s.Reachable, mb.name)
		}
	}
	if head := m.head(a); a.HasData && head.fitness.Failed() && head.claim == nil {
		s.Failed = names(m.groupOrSelf(a))
	}
	return s
}

// mayAnswer also holds for a silent node whose session has not ended: only its heartbeats may be late.
func (mb *member) mayAnswer() bool {
	if mb.isUp() {
		return mb.heartbeat.Phase != PhaseSyncing
	}
	return mb.heartbeat.Phase != PhaseLeft && (mb.liveSession() != nil || mb.newer)
}
