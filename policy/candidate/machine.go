package candidate

import (
	"cmp"
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

const (
	retryPause   = 50 * time.Millisecond  // after a request without an answer
	standbyPause = 250 * time.Millisecond // the same for a standby that waits for a long outage to end
	outageNotice = 2 * time.Second        // the candidate reports an outage of the store after this time
	peersNotice  = 30 * time.Second       // the same while the peers start: it is normal that they have no store yet
	startsApart  = time.Second            // a command that is killed again and again must not start in a tight loop
	pauseCheck   = 100 * time.Millisecond // how often an owner checks whether its machine was paused
)

// Machine is one candidate. Inputs go in, and actions come out.
type Machine struct {
	Config
	born    time.Duration
	now     Time
	wake    time.Duration
	actions []Action

	view      view
	request   request
	claim     *claim        // nil: a standby
	startedAt time.Duration // of the last run
	endedAt   time.Duration // the same
	rivals    rivals
	restarts  restarts
	refusal   *refusal // nil: not refused

	stopping bool
	ending   *End // set when the candidate has decided to end; it may still have to release its claim
	ended    bool
	lastNote string
	events   uint64
}

// request is the state of the candidate's exchange with the store.
type request struct {
	open  bool
	sent  Time
	write *Write          // nil: a Look
	known policy.Revision // the revision of the view when the request was sent

	lookAt       time.Duration // when the view needs a Look; 0: now
	retryAt      time.Duration
	alt          bool
	failingSince time.Duration // 0: the last request got an answer
	reported     bool          // the operator knows of the outage
	writesFail   bool          // the last write has failed, and the record has not changed since; a full store still answers a Look
	backAt       time.Duration // when the last outage ended

	workedAt, failedAt time.Duration // the last sign that the store works, and the last failed request
}

// New returns a candidate that knows nothing yet. Call Step at once.
func New(c Config, now Time) *Machine {
	m := &Machine{Config: c, born: now.Boot, view: view{longest: c.Lease.TTL}}
	if c.Replica != nil {
		c.Replica.candidates[c.Name] = m
	}
	return m
}

// Step applies the inputs, and returns what to do. Call it after each input, and at the time that Wake returns.
func (m *Machine) Step(now Time, inputs ...Input) []Action {
	if m.ended {
		return nil
	}
	m.now, m.actions, m.wake = now, nil, now.Boot+helloEvery
	m.checkDeadline() // first, so that a late answer can't extend the lease
	for _, in := range inputs {
		m.apply(in)
	}
	m.decide()
	return m.actions
}

// Wake returns when a decision changes even without an input.
func (m *Machine) Wake() time.Duration { return m.wake }

// Deadline returns when the command must be killed, or 0 if nothing runs. It may be in the past.
func (m *Machine) Deadline() time.Duration {
	if !m.runs() {
		return 0
	}
	return m.claim.deadline
}

// MayStartSoon reports whether a claim is on its way to a store that works.
func (m *Machine) MayStartSoon() bool {
	return m.claim != nil && m.claim.state == unconfirmed && m.request.failingSince == 0
}

func (m *Machine) apply(in Input) {
	switch in := in.(type) {
	case Looked:
		if m.answered(in.Error) {
			m.looked(in)
		}
	case Wrote:
		m.request.writesFail = in.Error != ""
		m.answered(in.Error)
		m.wrote(in)
	case Changed:
		m.changed(in.Stored)
	case Reconnected:
		m.request.lookAt, m.request.retryAt, m.rivals.helloAt = 0, 0, 0
		m.request.backAt = m.now.Boot
	case Hello:
		m.heard(in)
	case Started:
		m.emit(audit.Event{Type: audit.AppStarted, Run: uint64(m.claim.Epoch)}, in.At)
	case Returned:
		m.claim.noteResult(in)
	case Happened:
		m.emit(in.Event, m.now.Boot)
	case Ended:
		m.commandEnded(in)
	case Stop:
		if c := m.claim; c != nil && c.state == releasing {
			c.giveUpAt = min(c.giveUpAt, m.releaseDeadline())
		}
		if m.stopping = true; in.Failure.Reason != "" {
			m.endWith(in.Failure)
			m.lose()
		}
	}
}

func (m *Machine) decide() {
	if m.stopping && !m.runs() {
		m.endWith(End{Reason: Stopped})
	}
	if m.claim != nil {
		m.own()
	}
	if m.claim == nil && m.ending == nil {
		m.standBy()
	}
	if m.claim == nil && m.ending != nil {
		m.sayGoodbye()
		m.do(*m.ending)
		m.ended = true
		return
	}
	if m.mayAsk() && m.reached(m.request.lookAt) {
		m.request.lookAt = m.now.Boot + m.lookEvery(0) // an announcement postpones this
		m.ask(nil)
	}
	if r := &m.request; r.open && m.view.bucket == "" && r.failingSince == 0 && m.reached(r.sent.Boot+m.outagePatience()) {
		m.note("%s: waiting for JetStream to answer", m.Name)
	}
	m.sayHello()
}

func (m *Machine) do(a Action) { m.actions = append(m.actions, a) }

// reached reports whether a time has come. If not, the machine wakes at that time.
func (m *Machine) reached(at time.Duration) bool {
	if at > m.now.Boot {
		m.wake = min(m.wake, at)
	}
	return at <= m.now.Boot
}

// endWith decides to end. The first reason counts.
func (m *Machine) endWith(e End) {
	if m.ending == nil {
		m.ending = &e
	}
}

func (m *Machine) note(format string, args ...any) { m.tell(Note{Text: fmt.Sprintf(format, args...)}) }

func (m *Machine) warn(format string, args ...any) {
	m.tell(Note{Text: fmt.Sprintf(format, args...), Warning: true})
}

func (m *Machine) tell(n Note) {
	if n.Text != m.lastNote {
		m.lastNote = n.Text
		m.do(n)
	}
}

func (m *Machine) mayAsk() bool { return !m.request.open && m.reached(m.request.retryAt) }

// mayWrite reports whether the view is good enough to base a write on.
func (m *Machine) mayWrite() bool { return m.mayAsk() && m.request.lookAt != 0 && !m.view.Newer }

// ask sends a record to the store, or a Look if the record is nil.
func (m *Machine) ask(record *Record) {
	r := &m.request
	r.open, r.sent, r.known, r.write = true, m.now, m.view.Rev, nil
	if record == nil {
		m.do(Look{Alt: r.alt})
		return
	}
	r.write = &Write{Record: *record, Expect: m.view.Rev, Alt: r.alt}
	m.do(*r.write)
}

// answered ends the open request. It returns false if the request has failed.
func (m *Machine) answered(failure string) bool {
	r := &m.request
	r.open = false
	if failure == "" {
		if !r.writesFail {
			m.storeWorks()
		}
		return true
	}
	r.failingSince = cmp.Or(r.failingSince, r.sent.Boot)
	r.failedAt = m.now.Boot
	r.lookAt, r.alt, r.retryAt = 0, !r.alt, m.now.Boot+retryPause
	if m.now.Boot-r.failingSince >= m.outagePatience() && !r.reported {
		r.reported = true
		m.warn("%s: can't use the records: %s. %s", m.Name, failure, m.outageEffect())
	}
	if r.reported && !m.runs() {
		r.retryAt = m.now.Boot + standbyPause
	}
	return false
}

func (m *Machine) outagePatience() time.Duration {
	if m.view.bucket == "" && m.votes() {
		return peersNotice
	}
	return outageNotice
}

func (m *Machine) storeWorks() {
	r := &m.request
	if r.reported {
		m.note("%s: NATS answers again", m.Name)
	}
	if r.failingSince != 0 {
		r.backAt = m.now.Boot
	}
	r.failingSince, r.reported, r.writesFail = 0, false, false
	r.workedAt = m.now.Boot
}

func (m *Machine) outageEffect() string {
	switch {
	case m.runs() && m.noun() == aFunction:
		return "If that lasts until the lease ends, the function is stopped"
	case m.runs():
		return "If that lasts until the lease ends, the command is killed"
	case m.claim != nil && m.claim.unrecorded:
		return fmt.Sprintf("This process tries for up to %v to record that the job has ended", recordMax)
	}
	return "This process can't take over until NATS answers"
}

func (m *Machine) wrote(w Wrote) {
	r := &m.request
	if w.Outcome != policy.OutcomeOK {
		r.lookAt = 0
		return
	}
	if w.Rev > m.view.Rev {
		m.adopt(Stored{Rev: w.Rev, Record: &r.write.Record}, false)
	}
	m.acknowledged(r.write.Record, r.sent)
}
