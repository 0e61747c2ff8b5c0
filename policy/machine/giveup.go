package machine

import (
	"cmp"
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// intent is what a command asks for, kept until it is written to the record. The node drops an intent
// that can't be written in time or whose caller leaves, because no command may take effect long after it
// was given. Intents from boot options have no caller and are never dropped.
type intent struct {
	verb   Verb
	since  Instant
	before undo
	reread bool // the record was read since the command
}

// undo is the state from before a command. The node restores this state if it gives the command up.
type undo struct {
	commanded
	failed       string
	noTakeoverIn policy.Session
	ownerDown    policy.Session // the earlier value of silence.atStart
}

// commandTimeout is how long a node tries to write a command to the store before it gives the command up.
// Clients wait a little longer, so that they still get that answer.
const commandTimeout = 25 * time.Second

const (
	noQuorum   = "the records could not be written in time"
	callerLeft = "the sender of the command no longer waits"
)

// intend notes what a command asks of a distributed app, before the command changes anything. The
// latest command replaces one that is not written yet.
func (m *Machine) intend(a *app, c *call) {
	before := undo{a.commanded, a.fitness.WhyFailed(), a.noTakeoverIn, a.silence.atStart}
	if m.unwritten(a) {
		before = a.intent.before
	}
	a.intent = nil
	if a.Spec != nil && !c.AtBoot {
		a.intent = &intent{verb: c.Verb, since: m.now, before: before}
	}
}

// unwritten reports whether the record does not show the intent yet.
func (m *Machine) unwritten(a *app) bool {
	if a.intent == nil {
		return false
	}
	return a.order != orderNone || m.takesOver(a) && !m.owns(a) && (a.rec == nil || !m.mine(a.rec.Next))
}

// takesOver reports whether a takeover command is in progress. Its intent is kept until the end, because
// this node must ask for the app again if it loses its session.
func (m *Machine) takesOver(a *app) bool {
	return a.intent.verb == VerbTakeover && a.take == takeCommand
}

func (m *Machine) decideIntent(a *app) {
	if a.intent != nil && a.order == orderNone {
		a.intent.before.order = orderNone // the order was written, and must not be written again
	}
	switch {
	case a.intent == nil || !m.unwritten(a) && m.takesOver(a):
	case !m.unwritten(a):
		a.intent = nil
	case m.takesOver(a) && a.caller(VerbTakeover) == nil: // the record has lost the request
		m.giveUp(a, callerLeft)
	case a.newer:
		m.giveUp(a, "the record was "+policy.ByNewer)
	case m.phase != PhaseUp:
		a.intent.since = m.now // the timeout starts when the node is up
	case m.passed(a.intent.since.Add(commandTimeout)):
		m.giveUp(a, noQuorum)
	}
}

// giveUp puts the app back to how it was before the command, as far as this node can tell. A write
// without an answer may still have been applied.
func (m *Machine) giveUp(a *app, why string) {
	i := a.intent
	m.undoIntent(a)
	refusal := notWritten(why, a.hasOpenWrite())
	m.emit(audit.Event{Type: audit.Command, App: a.App, Node: m.cfg.Self, Detail: fmt.Sprintf("%s given up: %s", i.verb, refusal.Reason)})
	m.refuseCalls(a, i.verb, refusal)
}

func (m *Machine) undoIntent(a *app) {
	i := a.intent
	a.intent, a.commanded, a.take = nil, i.before.commanded, takeNone
	a.fitness.CommandGivenUp(i.before.failed)
	a.silence.atStart = i.before.ownerDown
	a.noTakeoverIn = cmp.Or(a.noTakeoverIn, i.before.noTakeoverIn)
	m.markChanged()
}

// notWritten tells callers that their command was given up. If a write had no answer, it may still
// take effect.
func notWritten(why string, unanswered bool) *Refusal {
	if unanswered {
		why += "; the store did not answer, so the command may still take effect"
	}
	return &Refusal{RefuseGivenUp, why}
}

// hasTakenEffect reports whether it is too late to undo a command.
func (m *Machine) hasTakenEffect(c *call) bool {
	switch a := c.app; {
	case c.writtenRev > 0, c.Verb == VerbReload:
		return true
	case a == nil || c.order.Verb != "" || c.deferred:
		return false
	}
	return !m.hasUnwrittenIntent(c) && !c.awaitsLocalStart() && !m.awaitsPersist(c)
}

func (m *Machine) hasUnwrittenIntent(c *call) bool {
	return m.unwritten(c.app) && (c.app.intent.verb == c.Verb || c.Verb == VerbTakeover)
}

func (c *call) awaitsLocalStart() bool {
	return c.Verb == VerbStart && c.app.Spec == nil && c.app.run == nil && c.app.boot != bootHolds
}

func (m *facts) awaitsPersist(c *call) bool {
	return c.Verb == VerbPermit && m.unstoredPermit(c.app) != nil
}

// apply handles a caller that has stopped waiting. The node undoes the command, unless the command is
// already in the store or another caller waits for the same command.
func (in Cancel) apply(m *Machine) {
	c := firstWhere(m.calls(), func(c *call) bool { return c.ID == in.ID })
	if c == nil {
		return
	}
	c.remove()
	switch a := c.app; {
	case len(c.unwritten) > 0:
		m.giveUpOrder(c, callerLeft)
	case c.order.Verb != "": // an order that is written stays in force
	case a == nil:
		m.dropChange(c, notWritten(callerLeft, m.spec.hasOpenWrite()))
	case a.caller(c.Verb) != nil:
	case m.hasUnwrittenIntent(c) && a.intent.verb == c.Verb:
		m.giveUp(a, callerLeft)
	case m.hasUnwrittenIntent(c):
		a.take = min(a.take, takeOnStart) // a start has replaced the cancelled command's intent
	case c.awaitsLocalStart():
		a.started = false
		m.markChanged()
		m.emit(audit.Event{Type: audit.Command, App: a.App, Node: m.cfg.Self, Detail: "start given up: " + callerLeft})
	case m.awaitsPersist(c):
		m.giveUpPersist(a)
		m.emit(audit.Event{Type: audit.Command, App: a.App, Node: m.cfg.Self, Detail: "the permission lasts only until this node restarts: " + callerLeft})
	}
}
