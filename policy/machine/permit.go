package machine

import "github.com/regent/regent/policy"

func (m *Machine) forgetSharedRecords() {
	for _, a := range m.apps {
		if s := m.permits[a.App]; s != nil {
			m.forgetCell(s)
		}
	}
	clear(m.permits)
	clear(m.undistributedRecords)
	m.spec.forget(m)
}

// permitCell returns the cell with an app's stored permissions.
func (m *Machine) permitCell(name policy.App) *cellState {
	s := m.permits[name]
	if s == nil {
		s = &cellState{key: policy.PermitKey(name)}
		m.permits[name] = s
	}
	return s
}

// learnPermit takes an app's stored permissions. On this node they override the configuration,
// until permit is called here.
func (m *Machine) learnPermit(c policy.Cell) {
	name := policy.App(c.Key.Name)
	s := m.permitCell(name)
	if !s.update(c, m.now) {
		return
	}
	m.markDirty()
	permitted, said := s.cell.Permit.Of(m.cfg.Self)
	if !said {
		return
	}
	m.disk.notePermit(PermitMemory{App: name, Permitted: permitted})
	if a := m.appOf[name]; a != nil && !a.permitCalled {
		m.setPermitted(a, permitted)
	}
}

func (m *Machine) setPermitted(a *app, permitted bool) {
	if a.permitted == permitted {
		return
	}
	a.permitted = permitted
	m.beats.changed = true
}

// decidePermits stores permissions that must survive a restart of this node.
func (m *Machine) decidePermits() {
	for _, a := range m.apps {
		s := m.permits[a.App]
		if a.persist == nil && (s == nil || s.req == nil) {
			continue
		}
		if s = m.permitCell(a.App); m.readyShared(s) && a.persist != nil {
			m.persist(a, s)
		}
	}
}

// persist stores a permission. It is done when the record has it and no earlier write of this node
// can still change the record.
func (m *Machine) persist(a *app, s *cellState) {
	permitted, said := s.cell.Permit.Of(m.cfg.Self)
	if said && permitted == *a.persist && len(s.open) == 0 {
		a.persist = nil
		m.markDirty()
		return
	}
	rec := s.cell.Permit
	if rec == nil {
		rec = &policy.PermitRecord{App: a.App}
	}
	rec = rec.With(m.cfg.Self, *a.persist)
	m.put(s, OpPermit, policy.Cell{Permit: rec}, s.rev)
}
