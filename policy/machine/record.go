package machine

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// recordState is what this node knows of an app's record.
type recordState struct {
	cellState
	rec     *policy.AppRecord // the newest value; nil: absent or unusable
	damaged string            // why the newest value can't be used
	looked  bool              // a full picture was seen: a record that was not in it does not exist
	missing Instant           // since when the record is absent or damaged
	last    *policy.AppRecord // the last usable record
}

func (a *app) forgetRecord(m *Machine) {
	m.forgetCell(&a.cellState)
	a.rec, a.damaged, a.looked = nil, "", false
	a.alarms.owner, a.alarms.up = "", false // upRev is of the old bucket
}

// learnApp takes a value of an app's record.
func (m *Machine) learnApp(c policy.Cell) {
	a := m.appOf[policy.App(c.Key.Name)]
	if a == nil || a.Spec == nil {
		m.keepUndistributed(c)
		return
	}
	if why := impossibleOwner(c); why != "" {
		if a.unusable(c) == "" {
			a.see(m, c.App.High) // the epoch may be true: a store that was set back has such records
		}
		c.App, c.Damaged = nil, why
	}
	wasNewer := a.newer
	if !a.update(c, m.now) {
		return
	}
	m.markDirty()
	if c.App != nil {
		m.noteRecord(a, c.App)
	}
	if c.Newer && !wasNewer {
		m.emit(audit.Event{Type: audit.Config, App: a.App, Node: m.cfg.Self, Detail: "its record was " + policy.ByNewer})
	}
	m.beats.changed = m.beats.changed || wasNewer != c.Newer
	a.damaged = a.unusable(c)
	if a.damaged != "" {
		// Each unusable value restarts the wait. Between two of them there may have been a usable
		// record by which the app runs.
		a.rec, a.missing = nil, m.now
		return
	}
	if a.failed != "" && c.App.Phase == policy.PhaseRunning && !c.App.Owner.Empty() && (a.rec == nil || a.rec.Phase != policy.PhaseRunning) {
		m.startsElsewhere(a)
	}
	a.yieldToCommand(c.App)
	a.rec, a.last, a.missing = c.App, c.App, 0
	a.see(m, c.App.High)
	if c.App.First != policy.FirstNone && !a.owns(m) && !m.mine(c.App.Next) && a.failed != "" && a.started {
		a.failed, m.beats.changed = "", true // the app was started again, so this node may try again
	}
	if c.App.First != policy.FirstWait {
		a.firstStart.ended = nil
	}
	if a.owns(m) && c.App.Phase == policy.PhaseRunning {
		a.firstAttempt = false // also if the answer to the write of PhaseRunning was lost
	}
	if a.req != nil && a.req.op == OpReassert && a.owns(m) && a.rec.Owner.Nonce == a.req.claim.nonce {
		m.reasserted(a, a.req) // the picture showed the write before its answer came
	}
}

// impossibleOwner says why nothing could ever prove that a session of the record has ended.
func impossibleOwner(c policy.Cell) string {
	switch {
	case c.App == nil:
	case max(c.App.Owner.SRev, c.App.Next.SRev) > c.Rev:
		return "it names a session that is newer than the record"
	case !c.App.Owner.Empty() && c.App.Owner.Session == "":
		return "its owner has no session"
	}
	return ""
}

// unusable says why a value can't be used as the record of this app: it can't be read, or its epoch
// can't be true.
func (a *app) unusable(c policy.Cell) string {
	switch {
	case c.Unusable() != "":
		return c.Unusable()
	case c.App == nil:
		return "no record"
	case c.App.High < a.seen:
		return fmt.Sprintf("its epoch went back from %d to %d", a.seen, c.App.High)
	case c.App.High.Impossible(a.allotted):
		return fmt.Sprintf("its epoch can't be %d: the last one was %d", c.App.High, a.allotted)
	}
	return ""
}

// refused returns the newest value if it can be read, but its epoch can't be true.
func (r *recordState) refused() *policy.AppRecord {
	if r.damaged == "" || !r.readable() {
		return nil
	}
	return r.cell.App
}

// reconsider accepts a refused record after all if a live node runs the app under its epoch. Then
// this node remembers an epoch from a damaged record, or it has missed that the others went on from
// one.
func (m *Machine) reconsider(a *app) {
	rec := a.refused()
	if rec == nil || !rec.High.Impossible(a.allotted) && !a.allotted.Impossible(rec.High) {
		return
	}
	mb := m.memberOf[rec.Owner.Node]
	if mb == nil || !mb.present() || mb.beat.Session != rec.Owner.Session || mb.apps[a.App].Run != rec.High {
		return
	}
	a.rec, a.last, a.damaged, a.missing = rec, rec, "", 0
	a.seen, a.allotted, a.reserved, a.durable = rec.High, rec.High, 0, 0
	m.disk.note(a)
	m.beats.changed = true
	m.markDirty()
}

func (r *recordState) isStopped() bool { return r.rec != nil && r.rec.Want == policy.WantStopped }

// startedAgain reports whether the app was started again and not claimed since. Earlier failures
// then don't count.
func (r *recordState) startedAgain() bool { return r.rec != nil && r.rec.First != policy.FirstNone }

// owns reports whether the record names this node's current session as the owner.
func (a *app) owns(m *Machine) bool { return a.rec != nil && m.mine(a.rec.Owner) }

// ownsByClaim reports whether the record names this node's acknowledged claim, and not only its
// session.
func (a *app) ownsByClaim(m *Machine) bool {
	return a.owns(m) && a.claim != nil && a.claim.nonce == a.rec.Owner.Nonce
}

// write sends a new value of the app's record. change edits a copy of the current one.
func (m *Machine) write(a *app, op Op, change func(*policy.AppRecord)) *request {
	rec := policy.AppRecord{App: a.App, Want: policy.WantRun}
	if a.rec != nil {
		rec = *a.rec
		rec.Ended = slices.Clone(rec.Ended)
	}
	old := rec
	change(&rec)
	r := m.put(&a.cellState, op, policy.Cell{App: &rec}, a.rev)
	r.old = old
	return r
}

func (m *Machine) slot() policy.Slot {
	return policy.Slot{Node: m.cfg.Self, Session: m.session.id, SRev: m.session.rev}
}
