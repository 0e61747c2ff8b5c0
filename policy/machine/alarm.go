package machine

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// This file raises an alarm if an app has two owners: one epoch was given to two claims, epochs went
// back, or an instance runs although another one has replaced it. The protocol makes that impossible, so
// it would be a bug or an attack. The alarm prevents nothing. It warns operators at once, and stays in
// the history.
//
// An alarm needs proof. Heartbeats may be late, duplicated or lost, and those of a dead process still
// arrive. So a heartbeat is evidence only if it was certainly sent after the other instance was up.

// alarms is what this node remembers of one app's claims and alarms.
type alarms struct {
	high        policy.Epoch    // highest epoch that the mirror has shown
	highIn      policy.Identity // the bucket that had the highest epoch
	highAt      policy.Revision // the revision that had the highest epoch
	claims      []policy.Slot   // the latest claims in records, oldest first
	owner       policy.Nonce    // claim of the owner in the mirror
	up          bool            // the mirror has shown that this owner runs the app
	upRev       policy.Revision // the revision that showed the owner running
	upHeartbeat uint64          // number of this node's last heartbeat when it saw upRev
	raised      []string        // keys of the latest alarms
	at          Instant         // when the last alarm was raised; 0: never
}

const (
	claimsMax = 16 // claims of one app that are remembered
	raisedMax = 32 // alarms of one app that are remembered
	// alarmEvery is the least time between two alarms about one app, so that forged records can't
	// fill the history. If the fault lasts, its alarm comes later.
	alarmEvery = Instant(time.Second)
)

// appendLimited appends v, and drops the oldest element if the list gets longer than limit.
func appendLimited[T any](list []T, v T, limit int) []T {
	list = append(list, v)
	return list[max(0, len(list)-limit):]
}

// alarm raises an alarm about an app, once for each key.
func (m *Machine) alarm(a *app, key string, event audit.Event) {
	l := &a.alarms
	if slices.Contains(l.raised, key) || l.at != 0 && m.now < l.at+alarmEvery {
		return
	}
	l.at = m.now
	l.raised = appendLimited(l.raised, key, raisedMax)
	event.Type, event.App = audit.DoubleOwner, a.App
	m.emit(event)
}

// checkEpochOrder raises an alarm if the highest epoch in an app's record has gone down. It also notes
// when the owner's instance is first seen running. Pass only records from the mirror: the answer to a
// read or write may come from another bucket, whose revisions are not comparable.
func (m *Machine) checkEpochOrder(c policy.Record) {
	a := m.appOf[policy.App(c.Key.Name)]
	if c.App == nil || a == nil || a.Spec == nil {
		return
	}
	l, rec := &a.alarms, c.App
	same := l.highIn.Same(m.bucket.identity)
	switch {
	case rec.High.Impossible(a.allotted):
		return // the record is damaged
	case same && c.Rev <= l.highAt:
		return // an old mirror, from a replica or a leader that was cut off
	case l.highIn != "" && rec.High < l.high:
		m.alarm(a, fmt.Sprintf("back from %d", l.high), audit.Event{
			Node: rec.Owner.Node, Epoch: rec.High, Session: rec.Owner.Session, Claim: rec.Owner.Nonce,
			Detail: fmt.Sprintf("its epoch went back from %d to %d", l.high, rec.High),
		})
	}
	if rec.High >= l.high {
		l.high, l.highIn, l.highAt = rec.High, m.bucket.identity, c.Rev
	}
	if l.owner != rec.Owner.Nonce || rec.Owner.Empty() {
		l.owner, l.up = rec.Owner.Nonce, false
	}
	if !rec.Owner.Empty() && rec.Phase == policy.PhaseRunning && !l.up {
		l.up, l.upRev, l.upHeartbeat = true, c.Rev, m.heartbeat.n
	}
}

// checkClaim remembers which claim got an epoch, and raises an alarm if another claim gets it too.
func (m *Machine) checkClaim(a *app, s policy.Slot) {
	l := &a.alarms
	switch i := slices.IndexFunc(l.claims, func(c policy.Slot) bool { return c.Epoch == s.Epoch }); {
	case s.Epoch == 0 || s.Nonce == "":
	case i < 0:
		l.claims = appendLimited(l.claims, s, claimsMax)
	case l.claims[i].Nonce != s.Nonce:
		m.alarm(a, fmt.Sprintf("epoch %d %s %s", s.Epoch, l.claims[i].Nonce, s.Nonce), audit.Event{
			Node: s.Node, From: l.claims[i].Node, Epoch: s.Epoch, Session: s.Session, Claim: s.Nonce,
			Detail: fmt.Sprintf("epoch %d was given to two claims", s.Epoch),
		})
	case l.claims[i].Empty():
		l.claims[i] = s // a released record does not name the node
	}
}

// checkNewOwner raises an alarm if the record names another owner while this node still runs the app in a
// valid session and is not stopping it.
func (m *Machine) checkNewOwner(a *app) {
	owner := a.rec.Owner
	if a.run.stopping() || owner.Empty() || m.mine(owner) || !m.lease.Valid(m.now) {
		return
	}
	m.alarm(a, "usurped "+string(owner.Nonce), audit.Event{
		Node: owner.Node, From: m.cfg.Self, Epoch: owner.Epoch, Session: owner.Session, Claim: owner.Nonce,
		Detail: fmt.Sprintf("its record names another owner while it runs on %s with epoch %d", m.cfg.Self, a.run.claimed),
	})
}

// isSecondInstance reports whether a node has said that it runs an older claim than the record has.
func (a *app) isSecondInstance(mb *member, ab *AppHeartbeat) bool {
	return a.rec != nil && ab.Run != 0 && ab.Run < a.rec.Owner.Epoch && !ab.Ending && mb.name != a.rec.Owner.Node
}

// doubtSecondInstances asks for the full heartbeats that checkInstances needs.
func (m *Machine) doubtSecondInstances(a *app) {
	for mb, ab := range m.reporters(a) {
		mb.doubted = mb.doubted || a.alarms.up && a.isSecondInstance(mb, ab)
	}
}

// checkInstances looks in a full heartbeat for instances that must not run beside the owner's.
func (m *Machine) checkInstances(mb *member, b *Heartbeat) {
	for i := range b.Apps {
		ab := &b.Apps[i]
		if a := m.appOf[ab.App]; ab.Run != 0 && a != nil && a.Spec != nil && m.provesSecondInstance(a, b, ab) {
			owner := a.rec.Owner
			m.alarm(a, fmt.Sprintf("runs %s %d %s", b.Process, ab.Run, owner.Nonce), audit.Event{
				Node: mb.name, From: owner.Node, Epoch: ab.Run, Session: b.Session,
				Detail: fmt.Sprintf("it runs on %s with epoch %d while %s runs it with epoch %d", mb.name, ab.Run, owner.Node, owner.Epoch),
			})
		}
	}
}

// provesSecondInstance reports whether a heartbeat proves that its sender still ran an older claim
// when the owner's instance was up.
func (m *facts) provesSecondInstance(a *app, b *Heartbeat, ab *AppHeartbeat) bool {
	rec, l := a.rec, &a.alarms
	switch {
	case rec == nil || rec.Owner.Empty() || !l.up || l.owner != rec.Owner.Nonce || m.ended(rec.Owner):
		return false
	case b.Node == rec.Owner.Node || b.Node == rec.Next.Node:
		return false
	case ab.Run >= rec.Owner.Epoch:
		return false // a later claim
	case ab.Ending:
		return false // the instance may be gone already; a suspended node notices that late
	}
	// The heartbeat was certainly sent after the owner's start if its sender had seen that start in the
	// bucket, or had received a heartbeat that this node sent after the start.
	seen := b.Identity != "" && b.Identity.Same(m.bucket.identity) && b.Seq >= l.upRev
	echo := slices.IndexFunc(b.Heard, func(e Echo) bool { return e.Process == m.cfg.Process })
	return seen || echo >= 0 && b.Heard[echo].N > l.upHeartbeat
}
