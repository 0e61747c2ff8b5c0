package machine

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// commandSpec queues a change of the specification, from "regent config apply" or a load command.
func (m *Machine) commandSpec(c *call) *Refusal {
	if refusal := m.refuseChange(c); refusal != nil {
		return refusal
	}
	c.list = &m.spec.callers
	m.spec.changes = append(m.spec.changes, c)
	m.markDirty()
	return nil
}

// refuseChange returns why a change of the specification is refused, or nil. While an app is in use, it
// can't change between local and distributed, and a load command can't change its specification.
func (m *Machine) refuseChange(c *call) *Refusal {
	if c.Spec != nil {
		return cmp.Or(m.refuseLocal(c.Spec.App), m.refuseLoad(c.Spec), m.refuseSchedule(c.Spec))
	}
	for _, s := range c.Apply.Specs {
		if refusal := cmp.Or(m.refuseLocal(s.App), m.refuseRegroup(&s, c.Apply.Specs), m.refuseSchedule(&s)); refusal != nil {
			return refusal
		}
	}
	for _, a := range m.apps {
		s := policy.FindSpec(c.Apply.Specs, a.App)
		switch {
		case a.dropped || !m.inUse(a):
		case s == nil && policy.FindSpec(m.spec.current.Loaded, a.App) != nil:
			// Apps that were loaded at run time stay.
		case s == nil && a.Spec != nil:
			return m.refuseInUse(a, "can't be taken out of distributed")
		case s != nil && a.Spec == nil:
			return m.refuseInUse(a, "runs as a local app and can't become distributed")
		}
	}
	return nil
}

func (m *facts) refuseInUse(a *app, what string) *Refusal {
	use := "is started"
	if m.mayRunUnseen(a) && len(m.startedOn(a)) == 0 && a.run == nil {
		use = "may still run, because its record is lost or damaged,"
	}
	return refuse(RefuseInUse, "%s %s and %s; stop it first: regent stop %[1]s", a.App, use, what)
}

func (m *Machine) refuseLoad(s *policy.Spec) *Refusal {
	a := m.appOf[s.App]
	if a != nil && !a.dropped && m.joined(a) != nil && a.Spec.Term() != s.Term() {
		return refuse(RefuseMismatch, "%s runs with other apps, which share its nodes. Change the file, then run: regent apply FILE", s.App)
	}
	if a == nil || a.dropped || !m.inUse(a) || a.Spec != nil && a.Spec.Term() == s.Term() {
		return nil
	}
	if a.Spec == nil {
		return refuse(RefuseInUse, "%s runs as a local app; stop it first: regent stop %[1]s", s.App)
	}
	return refuse(RefuseMismatch, "%s is started with the specification %s, but the request has %s. Stop the app first", s.App, a.Spec.Term(), s.Term())
}

// inUse reports whether any node has the app started or runs it, as far as this node can tell.
func (m *facts) inUse(a *app) bool {
	owned := func(rec *policy.AppRecord) bool { return rec != nil && m.live(rec.Owner) }
	return len(m.startedOn(a)) > 0 || a.run != nil || owned(a.rec) || owned(a.implausible()) || m.mayRunUnseen(a)
}

// decideChange writes the oldest change that a command asked for.
func (m *Machine) decideChange() {
	s := &m.spec
	if len(s.changes) == 0 || m.phase != PhaseUp {
		return
	}
	c := s.changes[0]
	if c.Apply != nil {
		c.Apply = new(c.Apply.WithVoters(m.cfg.Cluster, s.current.Voters))
	}
	connected := m.lease.Valid(m.now) || m.cfg.Hidden
	if c.isIn(s.stored()) && len(s.open) == 0 && connected && m.bucket.lost == "" { // an old mirror proves nothing
		s.written()
		m.markDirty()
		return
	}
	if refusal := m.refuseChange(c); refusal != nil && len(s.open) == 0 { // apps may have been started since the command
		m.dropChange(c, refusal)
		return
	}
	if !connected {
		return // a store without a quorum may apply a write much later
	}
	old := s.stored()
	rec := *old
	rec.Node, rec.Session = m.cfg.Self, m.lease.Session()
	// Use at least the wall-clock time as the serial. A node that is cut off may remember a higher serial
	// from a lost bucket, and this change must supersede that one too.
	rec.Serial = max(old.NextSerial(), int64(m.cfg.Wall()))
	rec.Loaded = slices.Clone(rec.Loaded)
	if c.Spec != nil {
		if was := old.Spec(c.Spec.App); was != nil { // this node's files may be old
			c.Spec.Schedule = was.Schedule
		}
		rec.Loaded = policy.PutSpec(rec.Loaded, old.Next(*c.Spec))
	} else {
		was := rec.Digest
		rec.Applied, rec.Digest, rec.Voters, rec.Specs = true, c.Apply.Digest, c.Apply.Voters, nil
		for _, spec := range c.Apply.Specs {
			rec.Specs = append(rec.Specs, old.Next(spec))
		}
		rec.Follow(was)
		rec.Loaded = slices.DeleteFunc(rec.Loaded, func(s policy.Spec) bool { return policy.FindSpec(rec.Specs, s.App) != nil })
	}
	if why := rec.TooLarge(c.Spec != nil); why != "" {
		m.dropChange(c, &Refusal{RefuseTooMany, why})
		return
	}
	m.put(&s.record, OpSpec, policy.Record{Config: &rec}, s.rev)
}

// noteChange checks whether a new value of the record has the oldest change that a command asked for.
func (m *Machine) noteChange(rec *policy.SpecRecord) {
	s := &m.spec
	if len(s.changes) == 0 || !s.readable() || !s.changes[0].isIn(rec) {
		return
	}
	if rec.Session == m.lease.Session() && rec.Node == m.cfg.Self { // otherwise another node has made the same change
		m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: s.changes[0].Detail})
	}
	s.written()
}

// written removes the oldest pending change from the queue, and notes the revision that contains it.
func (s *spec) written() {
	s.changes[0].writtenRev = s.value.Rev
	s.changes = s.changes[1:]
}

// isIn reports whether a record has the change.
func (c *call) isIn(rec *policy.SpecRecord) bool {
	if c.Spec != nil {
		have := rec.Spec(c.Spec.App)
		return have != nil && have.Term() == c.Spec.Term() // a load command sets only the timeout and the nodes
	}
	overrides := func(s policy.Spec) bool { return policy.FindSpec(c.Apply.Specs, s.App) != nil }
	return rec.Applied && rec.Same(c.Apply) && !slices.ContainsFunc(rec.Loaded, overrides)
}

// dropChange gives up a change that is not written yet, so that later ones don't wait for ever.
func (m *Machine) dropChange(c *call, why *Refusal) {
	if i := slices.Index(m.spec.changes, c); i >= 0 {
		m.spec.changes = slices.Delete(m.spec.changes, i, i+1)
		m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: "given up: " + why.Reason})
		m.finish(c, why)
		m.markDirty()
	}
}

// changeResult reports whether all nodes that are up use the change that a command asked for.
func (m *Machine) changeResult(c *call) (bool, *Refusal) {
	switch {
	case c.writtenRev == 0 && m.spec.newer:
		m.dropChange(c, &Refusal{RefuseGivenUp, "the specification was " + policy.ByNewer})
		return false, nil // dropChange has answered the call
	case c.writtenRev == 0 && m.phase == PhaseUp && m.passed(c.at.Add(commandTimeout)):
		m.dropChange(c, notWritten(noQuorum, m.spec.hasOpenWrite()))
		return false, nil // dropChange has answered the call
	case c.writtenRev == 0 || m.spec.stored() == nil || m.lease.Session() != "" && m.spec.adopted < c.writtenRev || m.anyBecomesDistributed():
		return false, nil
	case !c.isIn(m.spec.stored()):
		return true, &Refusal{RefuseOvertaken, "another specification was applied"}
	}
	for _, mb := range m.members {
		if mb.canOwn() && mb.heartbeat.Spec < c.writtenRev {
			return m.passed(c.at.Add(commandTimeout)), &Refusal{RefuseBehind, string(mb.name) + " can't read the records now, and will get the change later"}
		}
	}
	return true, nil
}
