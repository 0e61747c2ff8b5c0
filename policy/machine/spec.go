package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// spec is the specification that this node uses, and the record config with the cluster's
// specification.
type spec struct {
	cellState

	current policy.SpecRecord // from this node's files, later from the record
	files   string            // digest of this node's files
	kept    bool              // the cluster stores its specification
	joined  bool              // this process had a session or adopted a specification: now it adopts every applied one
	adopted policy.Revision   // revision of the record that current is from; 0: none yet
	changes []*specChange     // what commands have asked for, the oldest first
}

// specChange is a change of the specification that a command asks for.
type specChange struct {
	apply      *policy.SpecRecord // set by the command config
	load       *policy.Spec       // set by load/2
	detail     string             // for the history
	since      Instant            // when it was asked for
	writtenRev policy.Revision    // revision of the record that has the change; 0: not written yet
}

func newSpec(own *policy.SpecRecord) spec {
	s := spec{cellState: cellState{key: policy.ConfigKey()}}
	if own != nil {
		s.current, s.files, s.kept = *own, own.Digest, true
	}
	return s
}

// settled reports whether this node knows and uses the cluster's specification. Before that, it
// claims no app.
func (s *spec) settled() bool { return !s.kept || s.adopted > 0 }

// inForce reports whether this node uses the newest specification that it can read in this bucket.
func (s *spec) inForce() bool {
	return !s.kept || s.newer || s.record() != nil && s.adopted == s.cell.Rev
}

func (s *spec) forget(m *Machine) {
	m.forgetCell(&s.cellState)
	if s.adopted > 0 {
		s.adopted = 1 // stay settled; if the record is lost, this node writes it again
	}
	for _, c := range m.calls {
		if c.spec != nil && c.spec.writtenRev > 0 {
			c.spec.writtenRev = 1 // revisions start again at 1
		}
	}
}

// record returns the newest readable specification in the bucket; nil: there is none.
func (s *spec) record() *policy.SpecRecord { return s.cell.Config }

// agrees reports whether the record has the specification that this node uses.
func (s *spec) agrees(m *Machine) bool {
	rec := s.record()
	return rec != nil && rec.Digest == m.cfg.Digest
}

func (m *Machine) learnSpec(c policy.Cell) {
	s := &m.spec
	if c.Config != nil && c.Config.DamagedCopyOf(&s.current, m.cfg.Cluster) {
		c.Config, c.Damaged = nil, "its content does not match its digest"
	}
	if !s.update(c, m.now) {
		return
	}
	m.markDirty()
	if s.record() == nil {
		return
	}
	if rec := s.record(); rec.Digest != m.cfg.Digest && rec.Same(&s.current) {
		m.cfg.Digest, s.current.Digest, m.beats.changed = rec.Digest, rec.Digest, true // same content, another digest: use that of the record
	}
	s.noteChange(m)
}

// noteChange checks whether the newest record has the oldest change that a command asked for.
func (s *spec) noteChange(m *Machine) {
	rec := s.record()
	if len(s.changes) == 0 || !s.readable() || !s.changes[0].holds(rec) {
		return
	}
	detail := s.changes[0].detail
	s.written()
	if rec.Session == m.session.id && rec.Node == m.cfg.Self { // otherwise another node has made the same change
		m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: detail})
	}
}

// written notes that the record has the oldest change.
func (s *spec) written() {
	s.changes[0].writtenRev = s.cell.Rev
	s.changes = s.changes[1:]
}

// holds reports whether a record has the change.
func (c *specChange) holds(rec *policy.SpecRecord) bool {
	if c.load != nil {
		have := rec.Spec(c.load.App)
		return have != nil && have.Term() == c.load.Term() // load/2 sets nothing else
	}
	overrides := func(s policy.Spec) bool { return policy.FindSpec(c.apply.Specs, s.App) != nil }
	return rec.Applied && rec.Same(c.apply) && !slices.ContainsFunc(rec.Loaded, overrides)
}

// decideSpec makes all nodes use one specification (B-10, A-7):
//   - The first node writes that of its files.
//   - A node that joins with another one exits, unless joinApplied lets it in.
//   - A node that has joined adopts whatever is applied.
func (m *Machine) decideSpec() {
	if m.decideDigest(); m.life == lifeOver || !m.spec.kept {
		return
	}
	s := &m.spec
	s.joined = s.joined || m.session.id != ""
	if !m.readyShared(&s.cellState) {
		return
	}
	rec := s.record()
	switch {
	case !s.readable(): // damaged or deleted
		m.repairSpec()
	case rec != nil && s.movesVoters(m, rec):
		m.decideOwnSpec(rec)
	case s.disagrees(m):
		m.joinApplied(rec)
	case s.ownIsNewer(m, rec):
		if m.session.valid(m.now) && m.life == lifeUp {
			m.writeOwnSpec()
		}
	case rec != nil && (rec.Digest == m.cfg.Digest || rec.Applied):
		m.adopt(rec)
		m.decideChange()
	default:
		m.decideOwnSpec(rec)
	}
}

// ownIsNewer reports whether this node must replace the record, because it has used a later one. So
// the record was lost, and a node that had missed a change wrote it again.
func (s *spec) ownIsNewer(m *Machine, rec *policy.SpecRecord) bool {
	return rec != nil && !m.cfg.Hidden && s.current.Supersedes(rec)
}

// movesVoters reports whether this node's files differ from the applied specification only in the
// voters. Such a node may replace the record if no live node uses it: to change voters, all nodes
// are restarted.
func (s *spec) movesVoters(m *Machine, rec *policy.SpecRecord) bool {
	return rec.Applied && rec.Digest != m.cfg.Digest && s.adopted == 0 && !m.cfg.Hidden &&
		!slices.Equal(rec.Voters, s.current.Voters) && policy.SameSpecs(rec.Specs, s.current.Specs)
}

const digestHint = "to compare files, run: regent config check FILE...; to change the cluster while its nodes run: regent config apply FILE..."

// decideOwnSpec writes this node's specification if there is no other, or if no live node uses the
// other one. If a live node uses it, this node exits.
func (m *Machine) decideOwnSpec(rec *policy.SpecRecord) {
	if !m.session.valid(m.now) || m.life != lifeUp {
		return
	}
	if rec != nil {
		used, unheard := m.liveNodeUses(rec)
		switch why := "the specification differs from that of " + string(rec.Node); {
		case used && m.mustWithdraw():
			m.beginClose(exitDigest, why)
			m.closing.hint = digestHint
		case used:
			m.exit(exitDigest, why, digestHint)
		}
		if used || unheard {
			return
		}
	}
	if rec != nil || !m.othersRememberSpec() {
		m.writeOwnSpec()
	}
}

// othersRememberSpec reports whether this node leaves it to others to write a lost specification
// again. They know what was applied or loaded, and this node has only its files.
func (m *Machine) othersRememberSpec() bool {
	remembers := func(mb *member) bool { return mb.present() && !mb.beat.Hidden && mb.beat.Spec > 0 }
	return m.spec.adopted == 0 && slices.ContainsFunc(m.members, remembers) && !m.passed(m.bucket.since.Add(2*m.quarantine()))
}

func (m *Machine) writeOwnSpec() {
	own := m.spec.current
	rec := m.spec.record()
	if rec != nil && m.spec.movesVoters(m, rec) {
		own.Applied, own.Loaded = true, rec.Loaded
	}
	if rec != nil && m.spec.readable() && !own.Supersedes(rec) { // other files replace the record
		own.Serial, own.Before = max(own.Serial, rec.NextSerial()), slices.Concat(rec.Before, own.Before)
		own.Follow(rec.Digest)
	}
	own.Node, own.Session = m.cfg.Self, m.session.id
	m.put(&m.spec.cellState, OpSpec, policy.Cell{Config: &own}, m.spec.rev)
}

// repairSpec replaces a record that is damaged or deleted. Nodes that have used it do so. Another
// node does so only if no node is up that could.
func (m *Machine) repairSpec() {
	others := slices.ContainsFunc(m.members, func(mb *member) bool { return mb.able() && (!mb.known || mb.beat.Spec > 0) })
	if m.session.valid(m.now) && m.life == lifeUp && (m.spec.adopted > 0 || !others) {
		m.writeOwnSpec()
	}
}

// liveNodeUses says who uses the record. used: a node that is up does. unheard: a node with a live
// session may use it, but is not heard.
func (m *Machine) liveNodeUses(rec *policy.SpecRecord) (used, unheard bool) {
	for _, mb := range m.members {
		switch {
		case mb.liveCell() == nil && !mb.newer:
		case !mb.able() || !mb.known:
			unheard = true
		case mb.beat.Digest == rec.Digest:
			used = true
		}
	}
	return used, unheard
}

// unread reports whether this node has not read the cluster's specification yet.
func (s *spec) unread() bool { return s.kept && s.rev == 0 }

// knownFiles reports whether the cluster knows this node's files: they have an earlier specification
// of the cluster, or a node that is up has joined with the same ones.
func (s *spec) knownFiles(m *Machine) bool {
	rec := s.record()
	same := func(mb *member) bool { return mb.present() && mb.beat.Files == s.files }
	return rec != nil && rec.Applied && (slices.Contains(rec.Before, m.cfg.Digest) || slices.ContainsFunc(m.members, same))
}

// disagrees reports whether this node has not joined yet, and its files differ from the applied
// specification.
func (s *spec) disagrees(m *Machine) bool {
	rec := s.record()
	return rec != nil && rec.Applied && rec.Digest != m.cfg.Digest && !s.joined && !m.cfg.Hidden && !s.movesVoters(m, rec)
}

// joinApplied handles a node whose files differ from the applied specification. It adopts the
// applied one if the cluster knows its files, or if no other node is up: after a power failure, one
// forgotten file must not keep the cluster down. Otherwise, or if the voters differ, it exits.
func (m *Machine) joinApplied(rec *policy.SpecRecord) {
	used, unheard := m.liveNodeUses(rec)
	voters := slices.Equal(rec.Voters, m.spec.current.Voters)
	switch {
	case voters && (m.spec.knownFiles(m) || !used && !unheard):
		m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Warning: true, Detail: "the files of this node differ from the configuration applied by " + string(rec.Node) +
			". It uses the applied one. If its files are old, replace them. If they are new, run: regent config apply FILE"})
		m.adopt(rec)
	case voters && !used: // wait: a node that is not heard yet may use it
	default:
		m.exit(exitDigest, "the specification differs from the one applied by "+string(rec.Node), digestHint)
	}
}

// adopt makes this node use the specification in the record.
func (m *Machine) adopt(rec *policy.SpecRecord) {
	s := &m.spec
	if s.adopted == s.cell.Rev {
		return
	}
	s.adopted, s.joined = s.cell.Rev, true
	s.current = *rec
	m.cfg.Digest = rec.Digest
	m.respecify(rec.Effective())
	m.beats.changed = true
	m.markDirty()
}

// respecify gives every app its new specification. No running app moves.
func (m *Machine) respecify(specs []policy.Spec) {
	for _, a := range m.apps {
		if (a.Spec != nil || a.pending != nil) && policy.FindSpec(specs, a.App) == nil {
			m.drop(a)
		}
	}
	for i := range specs {
		m.specify(&specs[i])
	}
	m.loads = nil // relist has counted planned placements in it
}

func (m *Machine) specify(s *policy.Spec) {
	a := m.appOf[s.App]
	if a == nil {
		a = m.addApp(AppConfig{App: s.App, Type: policy.Temporary})
		if p := m.permits[s.App]; p != nil {
			if permitted, said := p.cell.Permit.Of(m.cfg.Self); said {
				a.permitted = permitted
			}
		}
	}
	a.dropped = false
	switch {
	case a.Spec == nil:
		a.started = a.started && (a.lasting || m.pending(a, VerbStart))
		a.pending = s
		m.distribute(a)
	case a.Spec.Version() != s.Version():
		m.relist(a, s)
	}
	if a.startsIfApplied && m.life == lifeUp {
		m.startAsToldAtBoot(a)
	}
}

// drop removes an app from the specification. Only stopped apps can be removed. If the app was
// started in the meantime, this node stops it.
func (m *Machine) drop(a *app) {
	if a.dropped {
		return
	}
	if a.Start && (a.started || m.life == lifeSyncing) {
		a.startsIfApplied = true
		m.emit(audit.Event{Type: audit.AppStartFailed, App: a.App, Node: m.cfg.Self, Warning: true, Detail: "the applied configuration does not have this app"})
	}
	a.dropped, a.started, a.take = true, false, takeNone
	if a.order.starts() {
		a.order = orderNone
	}
	for _, v := range []Verb{VerbStart, VerbStop, VerbTakeover, VerbPermit} {
		m.refuseCalls(a, v, &Refusal{RefuseNotLoaded, fmt.Sprintf("%s was taken out of distributed", a.App)})
	}
	m.beats.changed = true
}

// commandSpec handles the commands config and load/2.
func (m *Machine) commandSpec(c Command) {
	ch := &specChange{apply: c.Apply, load: c.Spec, detail: c.Detail, since: m.now}
	if refusal := m.refuseChange(ch); refusal != nil {
		m.reply(c.ID, refusal)
		return
	}
	m.spec.changes = append(m.spec.changes, ch)
	m.calls = append(m.calls, &call{id: c.ID, verb: c.Verb, spec: ch})
	m.markDirty()
}

// refuseChange says why a change is refused; nil: it is not. While an app is in use, it can't
// change between local and distributed, and load/2 can't change its specification.
func (m *Machine) refuseChange(ch *specChange) *Refusal {
	if !m.spec.kept {
		return &Refusal{RefuseNoVerb, "this node keeps no specification"}
	}
	if ch.load != nil {
		return cmp.Or(m.refuseLocal(ch.load.App), m.refuseLoad(ch.load))
	}
	if now := m.spec.current.Voters; !slices.Equal(now, ch.apply.Voters) {
		return &Refusal{RefuseVoters, fmt.Sprintf("voters: %v of the running nodes, %v asked for; name them with servers, or stop all nodes first", now, ch.apply.Voters)}
	}
	for _, s := range ch.apply.Specs {
		if refusal := m.refuseLocal(s.App); refusal != nil {
			return refusal
		}
	}
	for _, a := range m.apps {
		s := policy.FindSpec(ch.apply.Specs, a.App)
		what := ""
		switch {
		case a.dropped || !m.inUse(a):
		case s == nil && policy.FindSpec(m.spec.current.Loaded, a.App) != nil:
			// Apps that were loaded at run time stay.
		case s == nil && a.Spec != nil:
			what = "can't be taken out of distributed"
		case s == nil:
		case a.Spec == nil:
			what = "runs as a local app and can't become distributed"
		}
		if what != "" {
			return &Refusal{RefuseInUse, fmt.Sprintf("%s %s and %s; stop it first: regent stop %[1]s --all", a.App, m.use(a), what)}
		}
	}
	return nil
}

func (m *Machine) refuseLoad(s *policy.Spec) *Refusal {
	a := m.appOf[s.App]
	if a == nil || a.dropped || !m.inUse(a) || a.Spec != nil && a.Spec.Term() == s.Term() {
		return nil
	}
	if a.Spec == nil {
		return &Refusal{RefuseInUse, fmt.Sprintf("%s runs as a local app; stop it first", s.App)}
	}
	return &Refusal{RefuseMismatch, fmt.Sprintf("%s is started by %s, asked for is %s", s.App, a.Spec.Term(), s.Term())}
}

// inUse reports whether any node has the app started or runs it, as far as this node can tell.
func (m *Machine) inUse(a *app) bool {
	owned := func(rec *policy.AppRecord) bool { return rec != nil && m.live(rec.Owner) }
	return len(m.startedOn(a)) > 0 || a.run != nil || owned(a.rec) || owned(a.refused()) || m.mayRunUnseen(a)
}

func (m *Machine) use(a *app) string {
	if m.mayRunUnseen(a) && len(m.startedOn(a)) == 0 && a.run == nil {
		return "may run still, since its record is lost or damaged,"
	}
	return "is started"
}

// mayRunUnseen reports whether the app may still run although its record is lost or damaged.
func (m *Machine) mayRunUnseen(a *app) bool {
	if a.Spec == nil || a.rec != nil || a.rev == 0 && a.seen == 0 && m.heardEpoch(a) == 0 {
		return false
	}
	return a.missing == 0 || m.now < a.missing.Add(m.quarantine())
}

// decideChange writes the oldest change that a command asked for.
func (m *Machine) decideChange() {
	s := &m.spec
	if len(s.changes) == 0 || m.life != lifeUp {
		return
	}
	ch := s.changes[0]
	connected := m.session.valid(m.now) || m.cfg.Hidden
	if ch.holds(s.record()) && len(s.open) == 0 && connected && m.bucket.lost == "" { // an old picture proves nothing
		s.written()
		m.markDirty()
		return
	}
	if refusal := m.refuseChange(ch); refusal != nil && len(s.open) == 0 { // apps may have been started since the command
		m.dropChange(ch, refusal)
		return
	}
	if !connected {
		return // a store without a quorum may apply a write much later
	}
	old := s.record()
	rec := *old
	rec.Node, rec.Session = m.cfg.Self, m.session.id
	// The time of day puts this change after those that only a cut-off node remembers of a lost bucket.
	rec.Serial = max(old.NextSerial(), int64(m.cfg.Wall()))
	rec.Loaded = slices.Clone(rec.Loaded)
	if ch.load != nil {
		rec.Loaded = policy.PutSpec(rec.Loaded, old.Next(*ch.load))
	} else {
		was := rec.Digest
		rec.Applied, rec.Digest, rec.Voters, rec.Specs = true, ch.apply.Digest, ch.apply.Voters, nil
		for _, spec := range ch.apply.Specs {
			rec.Specs = append(rec.Specs, old.Next(spec))
		}
		rec.Follow(was)
		rec.Loaded = slices.DeleteFunc(rec.Loaded, func(s policy.Spec) bool { return policy.FindSpec(rec.Specs, s.App) != nil })
	}
	if why := rec.TooLarge(ch.load != nil); why != "" {
		m.dropChange(ch, &Refusal{RefuseTooMany, why})
		return
	}
	m.put(&s.cellState, OpSpec, policy.Cell{Config: &rec}, s.rev)
}

// dropChange gives up a change that is not written yet, so that later ones don't wait for ever.
func (m *Machine) dropChange(ch *specChange, why *Refusal) {
	if ch.writtenRev != 0 {
		return
	}
	m.spec.changes = slices.DeleteFunc(m.spec.changes, func(c *specChange) bool { return c == ch })
	m.emit(audit.Event{Type: audit.Config, Node: m.cfg.Self, Detail: "given up: " + why.Reason})
	m.calls = slices.DeleteFunc(m.calls, func(c *call) bool {
		if c.spec == ch {
			m.reply(c.id, why)
		}
		return c.spec == ch
	})
	m.markDirty()
}

// specSettled reports whether all nodes that are up use the change that a command asked for.
func (m *Machine) specSettled(c *call) (bool, *Refusal) {
	ch := c.spec
	switch {
	case ch == nil: // load/1
		return true, nil
	case ch.writtenRev == 0 && m.spec.newer:
		m.dropChange(ch, &Refusal{RefuseGivenUp, "the specification was " + policy.ByNewer})
		return false, nil // dropChange has answered the call
	case ch.writtenRev == 0 && m.life == lifeUp && m.passed(ch.since.Add(intentMax)):
		m.dropChange(ch, notWritten(noQuorum, m.spec.hasOpenWrite()))
		return false, nil // dropChange has answered the call
	case ch.writtenRev == 0 || m.spec.record() == nil || m.session.id != "" && m.spec.adopted < ch.writtenRev || m.undistributed():
		return false, nil
	case !ch.holds(m.spec.record()):
		return true, &Refusal{RefuseOvertaken, "another specification was applied"}
	}
	for _, mb := range m.members {
		if mb.behind(ch.writtenRev) {
			return m.passed(ch.since.Add(intentMax)), &Refusal{RefuseBehind, string(mb.name) + " can't read the records now, and follows when it can"}
		}
	}
	return true, nil
}

// behind reports whether the node is up, and does not use this revision of the specification yet.
func (mb *member) behind(rev policy.Revision) bool {
	return mb.able() && (!mb.known || mb.beat.Spec < rev)
}
