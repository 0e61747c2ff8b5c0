package candidate

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// claim is one attempt of a candidate to own the singleton.
type claim struct {
	Record
	state    claimState
	replaced *Record // the record before the claim, if it was readable
	sent     Time
	renewed  Time          // when the last acknowledged renewal was sent
	deadline time.Duration // once this time has passed, nothing moves it
	result   Result        // in the state releasing
	giveUpAt time.Duration // in the state releasing

	unrecorded bool // a job has ended; another candidate repeats it unless the store gets the result
	hasNews    bool // the other replicas don't know the last result yet
}

func (c *claim) noteResult(r Returned) {
	r.Error = shown(r.Error)
	if r != c.Program.Last {
		c.Program.Last = r
		c.hasNews = true
	}
}

type claimState int

const (
	unconfirmed claimState = iota // the claim was sent, and no Look has shown it yet
	running                       // from Start until Ended
	releasing
)

func (m *Machine) runs() bool { return m.claim != nil && m.claim.state == running }

// checkDeadline ends the lease if the machine was paused. Such a pause stops Time.Boot.
func (m *Machine) checkDeadline() {
	if m.claim != nil && m.now.Wall.Sub(m.claim.renewed.Wall) > m.Lease.Fence() {
		m.lose()
	}
}

// lose makes the caller kill the command now.
func (m *Machine) lose() {
	if m.claim != nil {
		m.claim.deadline = min(m.claim.deadline, m.now.Boot)
	}
}

// owns reports whether the view shows the claim.
func (m *Machine) owns() bool {
	r := m.view.Record
	return r != nil && r.Owner != "" && r.Claim == m.claim.Claim
}

// confirmClaim starts the command if a Look has shown the claim in the bucket that it was meant for. The
// acknowledgement alone is not enough: it may come from a new bucket that has reused the revision.
func (m *Machine) confirmClaim(shown policy.Revision) {
	c := m.claim
	if c == nil || c.state != unconfirmed {
		return
	}
	timeLeft := c.deadline-m.now.Boot > m.Lease.Fence()/2
	if !m.owns() || m.view.doubted || m.view.outdated() || m.view.Rev != shown || !timeLeft || m.ending != nil || m.stopping || m.refusal != nil {
		m.release(Result{})
		return
	}
	c.state, m.startedAt = running, m.now.Boot
	m.reportClaim()
	if m.lastNote != "" {
		m.note("%s runs here now, with epoch %d", m.Name, c.Epoch)
	}
	m.do(Start{Epoch: c.Epoch, Claim: c.Claim, From: c.From})
}

// acknowledged handles the store's acknowledgement of a write.
func (m *Machine) acknowledged(written Record, sent Time) {
	switch c := m.claim; {
	case c == nil || written.Claim != c.Claim:
	case written.Owner == "":
		c.unrecorded = false
	case c.state == unconfirmed:
		m.request.lookAt = 0
	case m.now.Boot < c.deadline:
		c.renewed, c.deadline = sent, sent.Boot+m.Lease.Fence()
		c.Term = written.Term
	}
}

// own decides what a candidate with a claim does.
func (m *Machine) own() {
	c := m.claim
	if c.state == unconfirmed && (m.ending != nil || m.reached(c.deadline)) {
		m.release(Result{})
	}
	switch c.state {
	case running:
		m.renew()
	case releasing:
		m.sendRelease()
	}
}

func (m *Machine) renew() {
	c, v := m.claim, &m.view
	// Until the deadline no other candidate can have started, so the owner may replace a doubtful record.
	if replaceable := v.doubted && (v.Record == nil || v.Record.Owner == "" || v.Record.Epoch < c.Epoch); !m.owns() && !replaceable {
		m.lose()
	}
	if m.reached(c.deadline) {
		return
	}
	m.reached(m.now.Boot + pauseCheck)
	every := m.Lease.Renew
	if m.rivals.changed || c.hasNews || v.doubted || v.outdated() {
		every = min(every, turn)
	}
	if m.mayWrite() && m.reached(c.renewed.Boot+every) {
		c.hasNews = false
		m.ask(m.renewal())
	}
}

func (m *Machine) renewal() *Record {
	r := m.claim.Record
	r.Bucket, r.Ran, r.Standbys = m.view.bucket, policy.Duration(m.now.Boot-m.born+m.Job.Waited), m.listStandbys()
	r.Commands = m.listCommands()
	if r.Term = m.view.term; m.claim.state == releasing { // a release does not show that nobody else has claimed
		r.Term = m.view.Record.Term
	}
	return &r
}

func (m *Machine) commandEnded(e Ended) {
	e.Requested = e.Requested || m.stopping && m.ending == nil
	m.reportEnd(e)
	m.endedAt = m.now.Boot
	if e.Outcome == "" {
		m.claim.From = "" // the next claim must not report that failover again
	}
	switch {
	case e.Outcome == Failed && m.Replica != nil && !e.Requested:
		m.restarts.crashed(m.startedAt, m.now.Boot)
		m.warn("%s: the function %s. Another replica may take over, and this one waits for %v", m.Name, e.Text, m.restarts.pause)
	case e.Outcome != Killed:
		m.endWith(End{Reason: Finished})
	case m.ending != nil:
	case m.Job.Skip || m.stopping:
		m.endWith(End{Reason: GaveUp, Text: fmt.Sprintf("%s: the %s %s", m.Name, m.noun(), e.Text)})
	case m.Job.Once && m.Job.ReadsInput:
		m.endWith(End{
			Reason: GaveUp, Text: fmt.Sprintf("%s: the command %s. It may have read its input, so this process can't run it again", m.Name, e.Text),
			Hint: "another candidate runs the job. If there is none, run this line again",
		})
	default:
		m.warn("%s: the %s %s. This process stands by again", m.Name, m.noun(), e.Text)
		m.rivals.helloAt = 0
	}
	m.release(e.Result(m.Self))
}

// release gives up the claim. Nothing of it may run.
func (m *Machine) release(result Result) {
	c := m.claim
	if c.state == unconfirmed { // the next claim reports the death
		c.Death = m.replacedDeath()
	}
	c.state, c.result, c.giveUpAt = releasing, result, m.releaseDeadline()
	if c.unrecorded = m.Job.Once && result.Outcome.finishesJob(); c.unrecorded && !m.stopping {
		c.giveUpAt = m.now.Boot + recordMax
	}
}

// releaseDeadline returns until when an ending candidate tries to release its claim. Without the release, the next
// owner waits for the lease. So even with a short lease, the candidate outlasts a short stall of the store's disk.
func (m *Machine) releaseDeadline() time.Duration {
	const stall = 2 * time.Second
	return m.now.Boot + max(2*m.Lease.Request, stall)
}

func (m *Machine) sendRelease() {
	c, v := m.claim, &m.view
	switch {
	case m.ending != nil && m.reached(c.giveUpAt):
		m.dropClaim()
	case !m.mayWrite():
	case c.unrecorded && v.wentBack && c.Term == v.term: // perhaps only the read was old, and the next Look shows the claim again
	case !m.owns() || v.doubted: // a doubtful record may hide a later owner
		m.dropClaim()
	default:
		m.ask(new(m.renewal().released(c.result, m.now.Wall)))
	}
}

func (m *Machine) dropClaim() {
	c, r := m.claim, m.view.Record
	if m.claim = nil; c.unrecorded && (r == nil || r.Last != c.result) {
		m.warn("%s: the command %s, but NATS has not confirmed that. Another candidate may run the job again", m.Name, c.result.Text)
	}
}

// replacedDeath returns the death that has made room for the claim, if there is one.
func (m *Machine) replacedDeath() policy.Death {
	switch c, old := m.claim, m.claim.replaced; {
	case c.From == "":
		return policy.Death{}
	case old.Owner == "":
		return old.Death
	default:
		return policy.Death{
			Session: policy.Session(old.Claim), Process: old.Process, Proof: policy.ProofLease,
			By: m.Self, At: c.sent.Wall, Clock: m.Clock, Mono: c.sent.Boot,
		}
	}
}

// reportClaim writes the events of a start. They are the same as those of a node, so that "regent verify" can check them.
func (m *Machine) reportClaim() {
	c := m.claim
	claimed := audit.Event{Type: audit.Claimed, From: c.From, Sent: c.sent.Boot}
	if death := m.replacedDeath(); death.Session != "" {
		for _, e := range audit.ReportDeath(c.From, death) {
			m.do(Emit{e})
		}
		claimed.Replaces = death.Session
	} else if c.From != "" {
		claimed.Replaces = policy.Session(c.replaced.Claim)
	}
	m.emit(claimed, m.now.Boot)
	if c.From != "" {
		m.emit(audit.Event{Type: audit.Failover, From: c.From}, m.now.Boot)
	}
	m.emit(audit.Event{Type: audit.AppStarting, Run: uint64(c.Epoch)}, m.now.Boot)
}

func (m *Machine) reportEnd(e Ended) {
	end := audit.Event{Type: audit.AppExited, Run: uint64(m.claim.Epoch), Detail: fmt.Sprintf("the %s %s", m.noun(), e.Text)}
	switch {
	case e.Outcome == "":
		end.Type = audit.AppStartFailed
	case e.Outcome == Killed:
		end.Type = audit.AppStopped
	case e.Result(m.Self).Requested:
		end.End = audit.EndRequested
	case e.Outcome == Succeeded && (m.Job.Once || m.Job.Skip):
		end.End = audit.EndDone
	default:
		end.End = audit.EndUnexpected
	}
	m.emit(end, e.At)
}

// emit adds an event about the claim. at may be in the past: a frozen candidate learns late what its warden has done.
func (m *Machine) emit(e audit.Event, at time.Duration) {
	m.events++
	c := m.claim
	e.App, e.Node, e.Epoch, e.Session, e.Claim, e.Singleton = m.Name, m.Self, c.Epoch, policy.Session(c.Claim), c.Claim, true
	e.By, e.Process, e.N, e.Clock, e.Mono, e.Time = m.Self, m.Process, m.events, m.Clock, at, m.now.Wall.Add(at-m.now.Boot).UTC()
	m.do(Emit{e})
}
