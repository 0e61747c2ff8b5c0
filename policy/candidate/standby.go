package candidate

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// standBy decides what a candidate without a claim does.
func (m *Machine) standBy() {
	v := &m.view
	m.giveUpWaiting()
	if v.bucket == "" || m.ending != nil {
		return
	}
	if end, over := m.jobOver(); over {
		m.endWith(end)
		return
	}
	switch r, refused := v.Record, m.staysRefused(); {
	case !m.mayWrite():
	case r != nil && r.Owner != "" && r.Process == m.Process && !v.doubted:
		m.ask(new(r.released(Result{}, m.now.Wall))) // a claim that the candidate had given up has arrived late
	case v.doubted && (r == nil || r.Epoch < v.high) && v.high > 0:
		// A new candidate must not start again at epoch 1. The record names no bucket, so it frees nothing.
		m.ask(&Record{Name: m.Name, Epoch: v.high, TTL: policy.Duration(v.longest), Since: m.now.Wall})
	case refused:
	case !m.reached(v.freeAt()):
		m.explainWait()
	case m.awaitsResult(), m.startedAt != 0 && !m.reached(m.startedAt+startsApart):
	case !m.reached(m.restarts.at):
	case m.myTurn(v.freeAt()):
		m.sendClaim()
	}
}

func (m *Machine) explainWait() {
	v := &m.view
	switch left := (v.freeAt() - m.now.Boot).Round(100 * time.Millisecond); {
	case m.request.failingSince != 0:
	case v.current(m.now.Boot).Active():
		if m.accepts(v.Record) || m.reached(m.born+answerMax) { // otherwise a refusal follows
			m.note("%s runs on %s. This process stands by", m.Name, v.Record.Owner)
		}
	case v.explained == v.freeAt():
	case v.Record != nil && v.Record.Owner != "":
		v.explained = v.freeAt()
		m.note("%s: %s does not renew its lease. Waiting %v, until its %s is certainly dead", m.Name, v.Record.Owner, left, m.noun())
	case v.doubted && v.bucketAt+v.longest < m.now.Boot:
		v.explained = v.freeAt()
		m.note("%s: its record was deleted or damaged. Waiting %v (up to one lease), in case an old instance still runs", m.Name, left)
	case v.freeAt() == v.restartOver():
		v.explained = v.freeAt()
		m.note("%s: NATS has restarted or has a new leader. Waiting %v (up to one lease), in case an old instance still runs", m.Name, left)
	default:
		v.explained = v.freeAt()
		m.note("%s: the records in NATS are new. Waiting %v (up to one lease), in case an old instance still runs", m.Name, left)
	}
}

func (m *Machine) sendClaim() {
	v := &m.view
	c := &claim{replaced: v.Record, Record: Record{
		Owner: m.Self, Epoch: v.nextEpoch(m.born), Since: m.now.Wall, Name: m.Name, Bucket: v.bucket, Term: v.term, Claim: policy.Nonce(m.NewID()),
		Process: m.Process, TTL: policy.Duration(m.Lease.TTL), Command: m.commandHash(), Failures: m.failuresSoFar(),
	}}
	if m.Job.Once || m.Job.Skip {
		c.Window = policy.Duration(max(m.Job.Window, time.Millisecond)) // the status knows a job by its window
	}
	c.Program = m.ownProgram(c.Epoch)
	if m.NewCommand {
		c.NewCommand = c.Command
	}
	if old := v.Record; old != nil {
		c.Extra, c.From = old.Extra, failedOwner(old)
		if !m.Job.Once && !m.Job.Skip {
			c.Crashes = old.crashesSoFar()
		}
	}
	c.sent, c.deadline = m.now, m.now.Boot+m.Lease.Fence()
	c.renewed, m.claim = m.now, c
	m.ask(m.renewal())
}

func (m *Machine) ownProgram(epoch policy.Epoch) ownProgram {
	p := ownProgram{Name: shown(m.Program), Epoch: epoch}
	if m.Replica == nil {
		return p
	}
	p.Replica = m.Replica.id
	p.Self = m.Replica.self
	p.Schedule = m.Schedule
	if old := m.view.Record; old != nil {
		p.Last = old.program().Last
	}
	return p
}

// failedOwner returns the candidate that has lost the record, or "" if the last run has ended in order.
func failedOwner(r *Record) node.Name {
	switch {
	case r.Last.Outcome == Killed:
		return r.Last.Node
	case r.Owner == "" && r.Last.Outcome == "": // that claim was never confirmed, so its failover is still due
		return r.From
	}
	return r.Owner
}
