package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// permission says whether this node may run an app.
type permission struct {
	permitted    bool
	permitCalled bool  // permit was called since this node started: that overrides what is stored
	persist      *bool // a permission that is not in the store yet
}

func (m *facts) permittedOn(a *app, n node.Name) bool {
	if n == m.cfg.Self {
		return a.permitted
	}
	return a.reportBy(n).Unable != status.StandingDenied
}

// nobodyPermitted reports whether no node that is up may run the app. Then a start returns at once.
func (m *facts) nobodyPermitted(a *app) bool {
	return !slices.ContainsFunc(a.Spec.Nodes(), func(n node.Name) bool {
		return (n == m.cfg.Self || m.memberOf[n].isUp()) && m.permittedOn(a, n) && !m.isDrainedFor(a, n)
	})
}

// commandPermit allows or forbids this node to run the app (OTP: application:permit/2).
func (m *Machine) commandPermit(a *app, c *call) {
	detail := fmt.Sprint(c.Permitted)
	if c.Persist {
		detail += ", kept over restarts"
	}
	if a.permitted != c.Permitted || c.Persist {
		m.emit(audit.Event{Type: audit.Permit, App: a.App, Node: m.cfg.Self, Detail: detail})
	}
	if c.Permitted && !a.permitted {
		a.noteOwnerDown()
	}
	for _, b := range m.orderScope(a, policy.KeyPermit) { // each member keeps the permission if the group changes
		b.permitted, b.permitCalled = c.Permitted, true
		if c.Persist {
			b.persist = new(c.Permitted)
		}
	}
	c.wasOwner = a.run != nil || m.owns(a)
	if c.Permitted {
		a.noteReturn()
	}
	m.heartbeat.changed = true
}

// permitResult reports whether a permit command is done.
//   - "permit false" is done when the app has left this node. If the app ran here and another node can
//     run it, the command also waits until it runs there.
//   - "permit true" is done when any resulting start or takeover on this node is complete.
func (m *Machine) permitResult(a *app, c *call) (bool, *Refusal) {
	switch b := m.unstoredPermit(a); {
	case b != nil && m.phase == PhaseUp && m.passed(c.at.Add(commandTimeout)):
		m.giveUpPersist(a)
		return true, &Refusal{RefuseGivenUp, noQuorum + ". The permission lasts until this node restarts"}
	case b != nil && m.permits[b.App] != nil && m.permits[b.App].newer:
		m.giveUpPersist(a)
		return true, &Refusal{RefuseGivenUp, "its permissions were " + policy.ByNewer + ". The permission lasts until this node restarts"}
	case b != nil:
		return false, nil
	case !a.started, a.run == nil && !m.owns(a) && m.mayWaitForEver(a):
		return true, nil
	case m.serviceOf(a) != nil: // it moves nowhere
		return a.permitted || a.run == nil, nil
	case a.Spec == nil:
		return (a.run != nil) == a.permitted || a.fitness.Failed() || m.isDrained(m.cfg.Self) && a.run == nil || m.awaitsReset(a) || m.notAdmittedInTime(c), nil
	case a.rec == nil || a.rec.Want == policy.WantStopped:
		return a.run == nil, nil
	case a.permitted && m.owns(a):
		return m.isRunning(a), nil
	case a.permitted:
		return !m.candidate(a, m.cfg.Self) || m.isRunning(a) && !m.takesOverSoon(a) || m.awaitsReturn(a), nil
	case a.run != nil || m.owns(a):
		return false, nil
	}
	return !c.wasOwner || m.isRunning(a) || m.placeAndCount(a) == "" || m.awaitsReturn(a), nil
}

// unstoredPermit returns the app, or a member of its group, whose permission is not stored yet; or nil.
func (m *facts) unstoredPermit(a *app) *app {
	return firstWhere(m.orderScope(a, policy.KeyPermit), func(b *app) bool { return b.persist != nil })
}

func (m *Machine) giveUpPersist(a *app) {
	for _, b := range m.orderScope(a, policy.KeyPermit) {
		b.persist = nil
	}
}

// permitRecord returns the record with an app's stored permissions.
func (m *Machine) permitRecord(name policy.App) *record {
	s := m.permits[name]
	if s == nil {
		s = &record{key: policy.PermitKey(name)}
		m.permits[name] = s
	}
	return s
}

// learnPermit takes an app's stored permissions. On this node they override the configuration,
// until permit is called here.
func (m *Machine) learnPermit(c policy.Record) {
	name := policy.App(c.Key.Name)
	s := m.permitRecord(name)
	if !s.update(c, m.now) {
		return
	}
	m.markDirty()
	permitted, said := s.value.Permit.Of(m.cfg.Self)
	if !said {
		return
	}
	m.disk.SawPermit(PermitMemory{App: name, Permitted: permitted})
	if a := m.appOf[name]; a != nil && !a.permitCalled && a.permitted != permitted {
		a.permitted, m.heartbeat.changed = permitted, true
		m.touch(a)
	}
}

// decidePermits stores permissions that must survive a restart of this node.
func (m *Machine) decidePermits() {
	for _, a := range m.agenda.apps {
		m.decidePermit(a)
	}
}

func (m *Machine) decidePermit(a *app) {
	if m.forbidGroup(a); !m.storesPermit(a) {
		return
	}
	if s := m.permitRecord(a.App); m.mayWriteShared(s) && a.persist != nil {
		m.persist(a, s)
	}
}

func (m *Machine) storesPermit(a *app) bool {
	s := m.permits[a.App]
	return a.persist != nil || s != nil && s.req != nil
}

// persist stores a permission. It is done when the record has it and no earlier write of this node
// can still change the record.
func (m *Machine) persist(a *app, s *record) {
	permitted, said := s.value.Permit.Of(m.cfg.Self)
	if said && permitted == *a.persist && len(s.open) == 0 {
		a.persist = nil
		m.markDirty()
		return
	}
	rec := cmp.Or(s.value.Permit, &policy.PermitRecord{App: a.App})
	rec = rec.With(m.cfg.Self, *a.persist)
	m.put(s, OpPermit, policy.Record{Permit: rec}, s.rev)
}
