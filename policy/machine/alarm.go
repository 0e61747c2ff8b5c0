package machine

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// This file raises an alarm if an app has two owners: one epoch was given to two claims, epochs
// went back, or an instance runs although another one has replaced it. The protocol makes that
// impossible, so it would be a bug or an attack. The alarm prevents nothing. It tells people at
// once, and stays in the ledger.
//
// Each alarm is proved. Heartbeats may be late, doubled or lost, and those of a dead process still
// arrive. So two heartbeats that contradict each other prove nothing. A heartbeat counts only if it
// was certainly sent after the other instance was up: its sender had seen the bucket up to there,
// or had heard a later heartbeat of ours. No clocks are compared.

// alarms is what this node remembers of one app's claims and alarms.
type alarms struct {
	high   policy.Epoch    // highest epoch that the picture has shown
	highIn policy.Identity // in this bucket
	highAt policy.Revision // at this revision
	claims []given         // the latest claims in records, oldest first
	owner  policy.Nonce    // claim of the owner in the picture
	up     bool            // the picture has shown that this owner runs the app
	upRev  policy.Revision // at this revision
	mark   uint64          // number of our last heartbeat at that moment
	said   []string        // keys of the latest alarms
	at     Instant         // when the last alarm was raised; 0: never
}

type given struct {
	epoch policy.Epoch
	slot  policy.Slot
}

const (
	claimsMax = 16 // claims of one app that are remembered
	saidMax   = 32 // alarms of one app that are remembered
	// alarmEvery is the least time between two alarms about one app, so that forged records can't
	// fill the ledger. If the fault lasts, its alarm comes later.
	alarmEvery = Instant(time.Second)
)

// alarm raises an alarm about an app, once for each key.
func (m *Machine) alarm(a *app, key string, h audit.Event) {
	l := &a.alarms
	if slices.Contains(l.said, key) || l.at != 0 && m.now < l.at+alarmEvery {
		return
	}
	l.at = m.now
	l.said = append(l.said, key)
	if len(l.said) > saidMax {
		l.said = l.said[1:]
	}
	h.Type, h.App = audit.DoubleOwner, a.App
	m.emit(h)
}

// noteRecord checks a record from any source: was its epoch given to another claim before?
func (m *Machine) noteRecord(a *app, rec *policy.AppRecord) {
	if s := rec.Owner; s.Epoch != 0 && s.Nonce != "" {
		m.noteClaim(a, s)
	}
}

// noteViewed checks a record in the picture. Revisions are compared only here, since an answer may
// come from another bucket than the picture.
func (m *Machine) noteViewed(c policy.Cell) {
	a := m.appOf[policy.App(c.Key.Name)]
	if c.App == nil || a == nil || a.Spec == nil {
		return
	}
	l, rec := &a.alarms, c.App
	same := l.highIn == m.bucket.identity
	switch {
	case rec.High.Impossible(a.allotted):
		return // it is damaged
	case same && c.Rev <= l.highAt:
		return // an old picture, from a replica or a leader that was cut off
	case l.highIn != "" && rec.High < l.high:
		m.epochsWentBack(a, rec)
	}
	if rec.High >= l.high {
		l.high, l.highIn, l.highAt = rec.High, m.bucket.identity, c.Rev
	}
	if l.owner != rec.Owner.Nonce || rec.Owner.Empty() {
		l.owner, l.up = rec.Owner.Nonce, false
	}
	if !rec.Owner.Empty() && rec.Phase == policy.PhaseRunning && !l.up {
		l.up, l.upRev, l.mark = true, c.Rev, m.beats.n
	}
}

// noteClaim remembers which claim got an epoch, and raises an alarm if another claim gets it too.
func (m *Machine) noteClaim(a *app, s policy.Slot) {
	l := &a.alarms
	i := slices.IndexFunc(l.claims, func(g given) bool { return g.epoch == s.Epoch })
	switch {
	case i < 0:
		l.claims = append(l.claims, given{s.Epoch, s})
		if len(l.claims) > claimsMax {
			l.claims = l.claims[1:]
		}
		return
	case l.claims[i].slot.Nonce == s.Nonce:
		if l.claims[i].slot.Empty() {
			l.claims[i].slot = s // a released record does not name the node
		}
		return
	}
	was := l.claims[i].slot
	m.alarm(a, fmt.Sprintf("epoch %d %s %s", s.Epoch, was.Nonce, s.Nonce), audit.Event{
		Node: s.Node, From: was.Node, Epoch: s.Epoch, Session: s.Session, Claim: s.Nonce,
		Detail: fmt.Sprintf("epoch %d was given to two claims", s.Epoch),
	})
}

// epochsWentBack raises an alarm: the picture shows a lower epoch than before, in the same bucket
// or in one that replaced it.
func (m *Machine) epochsWentBack(a *app, rec *policy.AppRecord) {
	m.alarm(a, fmt.Sprintf("back from %d", a.alarms.high), audit.Event{
		Node: rec.Owner.Node, Epoch: rec.High, Session: rec.Owner.Session, Claim: rec.Owner.Nonce,
		Detail: fmt.Sprintf("its epoch went back from %d to %d", a.alarms.high, rec.High),
	})
}

// ownerReplaced raises an alarm if the record names another owner, although this node has a valid
// session, runs the app under an acknowledged claim, and gave it to nobody.
func (m *Machine) ownerReplaced(a *app) {
	owner := a.rec.Owner
	if a.run.stopping || owner.Empty() || m.mine(owner) || !m.session.valid(m.now) {
		return
	}
	m.alarm(a, "usurped "+string(owner.Nonce), audit.Event{
		Node: owner.Node, From: m.cfg.Self, Epoch: owner.Epoch, Session: owner.Session, Claim: owner.Nonce,
		Detail: fmt.Sprintf("its record names another owner while it runs on %s by epoch %d", m.cfg.Self, a.run.claimed),
	})
}

// noteRuns looks in a full heartbeat for instances that must not run beside the owner's.
func (m *Machine) noteRuns(mb *member, b *Heartbeat) {
	for i := range b.Apps {
		ab := &b.Apps[i]
		if a := m.appOf[ab.App]; ab.Run != 0 && a != nil && a.Spec != nil && m.intrudes(a, b, ab) {
			owner := a.rec.Owner
			m.alarm(a, fmt.Sprintf("runs %s %d %s", b.Agent, ab.Run, owner.Nonce), audit.Event{
				Node: mb.name, From: owner.Node, Epoch: ab.Run, Session: b.Session,
				Detail: fmt.Sprintf("it runs on %s by epoch %d while %s runs it by epoch %d", mb.name, ab.Run, owner.Node, owner.Epoch),
			})
		}
	}
}

// intrudes reports whether a heartbeat proves that its sender still ran an older claim when the
// owner's instance was up.
func (m *Machine) intrudes(a *app, b *Heartbeat, ab *AppHeartbeat) bool {
	rec, l := a.rec, &a.alarms
	switch {
	case rec == nil || rec.Owner.Empty() || !l.up || l.owner != rec.Owner.Nonce || m.ended(rec.Owner):
		return false
	case named(rec, b.Node):
		return false // the owner, or the node that takes over
	case ab.Run >= rec.Owner.Epoch:
		return false // a later claim
	case ab.Ending:
		return false // it may be gone already: a node that was suspended notices that late
	}
	// Either of these proves that the heartbeat was sent after the owner's instance was up.
	seen := b.Identity != "" && b.Identity == m.bucket.identity && b.Seq >= l.upRev
	return seen || m.echoed(b) > l.mark
}

func named(rec *policy.AppRecord, n node.Name) bool {
	return rec.Owner.Node == n || rec.Next.Node == n
}

// echoed is the number of our latest heartbeat that the sender had heard.
func (m *Machine) echoed(b *Heartbeat) uint64 {
	for _, e := range b.Heard {
		if e.Agent == m.cfg.Agent {
			return e.N
		}
	}
	return 0
}

// echoes lists the latest heartbeats that this node has heard. Only a node that runs a distributed
// app must send them.
func (m *Machine) echoes(apps []AppHeartbeat) []Echo {
	if !slices.ContainsFunc(apps, func(ab AppHeartbeat) bool { return ab.Run != 0 }) {
		return nil
	}
	var out []Echo
	for _, mb := range m.members {
		if mb.present() && len(out) < EchoesMax {
			out = append(out, Echo{Agent: mb.agent, N: mb.beat.N})
		}
	}
	return out
}
