package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/trouble"
)

// spec is the specification that this node uses, and the record with the cluster's
// specification.
type spec struct {
	record

	current policy.SpecRecord // from this node's files, later from the record
	files   string            // digest of this node's files
	joined  bool              // the process had a session or adopted a specification, so it adopts all later changes
	adopted policy.Revision   // revision of the specification in use; 0: none was adopted yet
	changes []*call           // commands whose change is not written yet, the oldest first

	overruledBy string // digest of the specification that the node has adopted at its boot, despite its files; only for display
}

// settled reports whether this node knows and uses the cluster's specification. Before that, it
// claims no app.
func (s *spec) settled() bool { return s.adopted > 0 }

// inForce reports whether this node has adopted the stored specification.
func (s *spec) inForce() bool {
	return !s.newer && s.stored() != nil && s.adopted == s.value.Rev
}

// needsNewerSpec reports whether this node can't run the app, because only a newer regent can read the
// specification. The app may be in a group by now, or local. The node keeps only what it has: its claims
// and its local apps.
func (m *facts) needsNewerSpec(a *app) bool {
	return m.spec.newer && (!m.spec.settled() || a.Spec != nil && !m.ownsByClaim(a))
}

// stored returns the newest readable specification in the bucket; nil: there is none.
func (s *spec) stored() *policy.SpecRecord { return s.value.Config }

func (m *Machine) learnSpec(c policy.Record) {
	s := &m.spec
	if c.Rev > s.rev && c.Config != nil && c.Config.DamagedCopyOf(&s.current, m.cfg.Cluster) { // slow with many apps
		c.Config, c.Damaged = nil, "its content does not match its digest"
	}
	wasNewer := s.newer
	if !s.update(c, m.now) {
		return
	}
	m.heartbeat.changed = m.heartbeat.changed || wasNewer != s.newer
	m.markDirty()
	rec := s.stored()
	if rec == nil {
		return
	}
	if m.cfg.TakesSpec && s.adopted == 0 {
		s.current, m.heartbeat.changed = *rec, true
	}
	if !slices.Equal(rec.Voters, s.current.Voters) { // the voters in a node's files don't count after the first boot
		s.current, m.heartbeat.changed = s.current.WithVoters(m.cfg.Cluster, rec.Voters), true
		s.files = m.cfg.Specification.WithVoters(m.cfg.Cluster, rec.Voters).Digest
	}
	if beside := m.cfg.SpecsBeside; beside != nil && !s.settled() && rec.Digest != s.current.Digest && policy.SameSpecs(beside(rec.Specs, rec.FirstServers()), rec.Specs) {
		s.current.Specs, s.files = rec.Specs, rec.Digest // nor do they change the list of a job
	}
	if rec.Digest != s.current.Digest && rec.Same(&s.current) {
		s.current.Digest, m.heartbeat.changed = rec.Digest, true // same content, another digest: use the record's digest
	}
	m.noteChange(rec)
}

// decideSpec makes all nodes use one specification:
//   - The first node writes the specification from its files.
//   - A node that joins with another one uses the cluster's, and warns. Under Erlang's rules it exits, unless joinApplied lets it in.
//   - A node that has joined adopts whatever is applied.
func (m *Machine) decideSpec() {
	if m.decideDigest(); m.phase == PhaseLeft {
		return
	}
	s := &m.spec
	s.joined = s.joined || m.lease.Session() != ""
	if !m.mayWriteShared(&s.record) {
		return
	}
	rec := s.stored()
	switch {
	case !s.readable(): // damaged or deleted
		m.repairSpec()
	case m.filesDisagree():
		m.joinApplied(rec)
	case m.ownSpecIsNewer(rec):
		if m.active() {
			m.writeOwnSpec()
		}
	case rec != nil && (rec.Digest == s.current.Digest || rec.Applied):
		m.adopt(rec)
		m.decideChange()
	case !m.active():
	case rec != nil:
		m.decideOwnSpec(rec)
	case !m.othersRememberSpec():
		m.writeOwnSpec()
	}
}

const digestHint = "to compare files, run: regent config check FILE...; to change the cluster while its nodes run: regent config apply FILE..."

// exitsIfFilesDiffer reports whether the cluster or this node's files have Erlang's rules. Any other node stays up:
// its supervisor would restart it again and again, and each boot could give the others a quorum for a moment.
func (m *facts) exitsIfFilesDiffer(files []policy.Spec) bool {
	erlang := func(specs []policy.Spec) bool { return len(specs) > 0 && specs[0].Rules == policy.ErlangRules } // all apps have the same rules
	rec := m.spec.stored()
	return erlang(files) || rec != nil && erlang(rec.Specs)
}

// decideDigest makes a node with Erlang's rules exit if it has no session yet and other nodes use another specification.
func (m *Machine) decideDigest() {
	s, rec := &m.spec, m.spec.stored()
	// Ignore nodes whose digest is not the stored one: another version may compute another
	// digest for the same specification.
	usesStored := func(mb *member) bool { return mb.canOwn() && rec.Digest != "" && mb.heartbeat.Digest == rec.Digest }
	switch {
	case m.lease.Session() != "" || m.cfg.Hidden || m.phase == PhaseClosing:
	case rec == nil: // the cluster's specification is not read yet
	case !m.exitsIfFilesDiffer(s.current.Specs):
	case rec.Digest == s.current.Digest || m.knownFiles() || m.ownSpecIsNewer(rec):
	case rec.Applied && s.adopted > 0: // this node will adopt the stored specification
	case !rec.Applied && m.mustWithdraw(): // decideOwnSpec ends this node when it has a session
	case m.anyMember(usesStored):
		m.exit(exitDigest, "the specification differs from that of "+string(firstWhere(m.members, usesStored).name), digestHint)
	}
}

// ownSpecIsNewer reports whether this node uses a later specification than the stored one, and so must
// replace it. That happens if the record was lost and then rewritten by a node that had missed a change.
func (m *facts) ownSpecIsNewer(rec *policy.SpecRecord) bool {
	return rec != nil && !m.cfg.Hidden && m.spec.current.Supersedes(rec)
}

// decideOwnSpec replaces the stored specification with this node's own, if no live node uses the stored
// one. If a live node uses it, this node adopts it or exits.
func (m *Machine) decideOwnSpec(rec *policy.SpecRecord) {
	used, unheard := m.liveNodeUses(rec)
	switch why := "the specification differs from that of " + string(rec.Node); {
	case !m.exitsIfFilesDiffer(m.spec.current.Specs) && (used || m.anyMember(func(mb *member) bool { return mb.hasAdopted(rec) })):
		m.adoptDespiteFiles(rec)
	case used && m.mustWithdraw():
		m.beginClose(exitDigest, why)
		m.closing.hint = digestHint
	case used:
		m.exit(exitDigest, why, digestHint)
	case !unheard:
		m.writeOwnSpec()
	}
}

// hasAdopted reports whether a node is up and uses the record. It may lack a session, as when the quorum has just returned.
func (mb *member) hasAdopted(rec *policy.SpecRecord) bool {
	b := &mb.heartbeat
	return mb.isUp() && b.Phase == PhaseUp && !b.Hidden && b.Spec > 0 && b.Digest == rec.Digest
}

// othersRememberSpec reports whether this node should let other nodes rewrite a lost specification. They
// know what was applied or loaded, while this node has only its files.
func (m *facts) othersRememberSpec() bool {
	remembers := func(mb *member) bool { return mb.isUp() && !mb.heartbeat.Hidden && mb.heartbeat.Spec > 0 }
	return m.spec.adopted == 0 && m.anyMember(remembers) && !m.passed(m.bucket.since.Add(2*m.lease.Quarantine()))
}

func (m *Machine) writeOwnSpec() {
	if m.cfg.TakesSpec && m.spec.adopted == 0 {
		return
	}
	own := m.spec.current
	rec := m.spec.stored()
	if rec != nil && m.spec.readable() && !own.Supersedes(rec) { // a specification from different files replaces the record
		own.Serial, own.Before = max(own.Serial, rec.NextSerial()), slices.Concat(rec.Before, own.Before)
		own.Follow(rec.Digest)
	}
	own.Node, own.Session = m.cfg.Self, m.lease.Session()
	m.put(&m.spec.record, OpSpec, policy.Record{Config: &own}, m.spec.rev)
}

// repairSpec rewrites a damaged or deleted specification record. If this node has never adopted the
// record, it leaves the repair to any live node that has.
func (m *Machine) repairSpec() {
	others := m.anyMember(func(mb *member) bool { return mb.canOwn() && (!mb.known || mb.heartbeat.Spec > 0) })
	if m.active() && (m.spec.adopted > 0 || !others) {
		m.writeOwnSpec()
	}
}

// liveNodeUses reports whether a node that is up uses the record (used), and whether a silent node with
// a live session may use it (unheard).
func (m *facts) liveNodeUses(rec *policy.SpecRecord) (used, unheard bool) {
	for _, mb := range m.members {
		switch {
		case mb.liveSession() == nil && !mb.newer:
		case !mb.canOwn() || !mb.known:
			unheard = true
		case mb.heartbeat.Digest == rec.Digest:
			used = true
		}
	}
	return used, unheard
}

// knownFiles reports whether this node's files match an earlier specification of the cluster, or the
// files with which a live node has joined.
func (m *facts) knownFiles() bool {
	rec := m.spec.stored()
	same := func(mb *member) bool { return mb.isUp() && mb.heartbeat.Files == m.spec.files }
	return rec != nil && rec.Applied && (slices.Contains(rec.Before, m.spec.current.Digest) || m.anyMember(same))
}

// filesDisagree reports whether this node has not joined yet, and its files differ from the applied
// specification.
func (m *facts) filesDisagree() bool {
	rec := m.spec.stored()
	return rec != nil && rec.Applied && rec.Digest != m.spec.current.Digest &&
		!m.spec.joined && !m.cfg.Hidden
}

// joinApplied handles a node whose files differ from the applied specification. It adopts the applied one.
// Under Erlang's rules it does so only if the cluster knows its files, or if no other node is up: after a power failure,
// one forgotten file must not keep the cluster down. Otherwise it exits.
func (m *Machine) joinApplied(rec *policy.SpecRecord) {
	used, unheard := m.liveNodeUses(rec)
	switch {
	case !m.exitsIfFilesDiffer(m.spec.current.Specs) || m.knownFiles() || !used && !unheard:
		m.adoptDespiteFiles(rec)
	case !used: // wait, because a node that was not heard yet may use this specification
	default:
		m.exit(exitDigest, "the specification differs from the one applied by "+string(rec.Node), digestHint)
	}
}

// adoptDespiteFiles adopts a specification that this node's files don't have, and warns.
func (m *Machine) adoptDespiteFiles(rec *policy.SpecRecord) {
	detail := "the files of this node differ from the configuration applied by " + string(rec.Node) +
		". It uses the applied one. If its files are old, replace them. If they are new, run: regent apply"
	if m.files.Files.Unread {
		detail = "the configuration of this node differs from the one applied by " + string(rec.Node) + ". It uses the applied one. " + trouble.ToApplyUnread
	}
	if !m.files.AppliesItself {
		m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Warning: true, Detail: detail})
	}
	if !m.spec.settled() {
		m.spec.overruledBy = rec.Digest
	}
	newFiles := !m.spec.settled() && !slices.Contains(rec.Before, m.spec.current.Digest)
	m.adopt(rec)
	for _, a := range m.apps {
		a.awaitsApply = a.awaitsApply || newFiles && a.dropped && a.Spec != nil
	}
}

// adopt makes this node use the specification in the record. No running app moves.
func (m *Machine) adopt(rec *policy.SpecRecord) {
	s := &m.spec
	if s.adopted == s.value.Rev {
		return
	}
	s.adopted, s.joined = s.value.Rev, true
	s.current = *rec
	specs := rec.Effective()
	for _, a := range m.apps {
		if (a.Spec != nil || a.pending != nil) && !a.dropped && policy.FindSpec(specs, a.App) == nil {
			m.drop(a)
		}
	}
	for i := range specs {
		m.specify(&specs[i])
	}
	m.takeoverLoads = nil // relist has added planned placements to the loads
	m.markChanged()
}

// specify applies one app's settings from a new specification.
func (m *Machine) specify(s *policy.Spec) {
	a := m.appOf[s.App]
	if a == nil {
		a = m.addApp(AppConfig{App: s.App, Type: policy.Temporary})
		if p := m.permits[s.App]; p != nil {
			if permitted, said := p.value.Permit.Of(m.cfg.Self); said {
				a.permitted = permitted
			}
		}
	}
	a.dropped, a.awaitsApply = false, false
	switch {
	case a.Spec == nil:
		a.started = a.started && (a.boot == bootHolds || a.caller(VerbStart) != nil)
		a.pending = s
		m.distribute(a)
	case a.specVersion != s.Version():
		m.relist(a, s)
	}
	if a.boot == bootDeferred && m.phase == PhaseUp {
		m.startAsToldAtBoot(a)
	}
}

// drop removes an app from the specification. Only stopped apps can be removed. If the app was
// started in the meantime, this node stops it.
func (m *Machine) drop(a *app) {
	if a.Start && (a.started || m.phase == PhaseSyncing) {
		a.boot = bootDeferred
		if a.intent != nil {
			a.intent.before.boot = bootDeferred // keep this state even if an earlier command is undone
		}
		if !m.files.AppliesItself {
			m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Warning: true, Detail: "the applied configuration does not have this app"})
		}
	}
	a.dropped, a.started, a.take = true, false, takeNone
	if a.order.starts() {
		a.order = orderNone
	}
	for _, v := range []Verb{VerbStart, VerbStop, VerbTakeover, VerbPermit} {
		m.refuseCalls(a, v, refuse(RefuseRemoved, "%s was taken out of distributed", a.App))
	}
}
