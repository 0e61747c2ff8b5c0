package machine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// call is a command whose caller waits for the result. No goroutine is blocked, so other commands can run
// meanwhile.
type call struct {
	Command
	n    uint64   // calls are answered in this order
	list *[]*call // the list of callers that holds this call
	app  *app     // nil: the command is not about one app
	at   Instant  // when the command was given, or the barrier ended

	named *app // start: the member that the command names

	tookEffect bool // the machine has sent TookEffect

	restarts   []*app          // reload: the apps that have not started again yet
	wasStandby bool            // start: this node was a standby already, and stays one if the start fails
	failedOn   []node.Name     // start: the nodes where the app was seen to fail
	wasOwner   bool            // permit: this node owned the app
	epoch      policy.Epoch    // of the app, when the command was given
	lastRun    InstanceID      // restart: the newest instance on this node before the command
	deferred   bool            // takeover: this node reads the record before it begins
	moved      []*app          // drain: the apps that were on the node
	writtenRev policy.Revision // config, load, orders: the revision that has the change; 0: not written yet

	orderCall
}

func refuse(kind RefusalKind, format string, args ...any) *Refusal {
	return &Refusal{kind, fmt.Sprintf(format, args...)}
}

func (cmd Command) apply(m *Machine) {
	if cmd.Verb == VerbShutdown {
		m.reply(cmd.ID, nil)
		m.beginClose(cmd.Code, "told to stop")
		return
	}
	m.callSeq++
	c := &call{Command: cmd, n: m.callSeq, at: m.now}
	if a := m.appOf[c.App]; a != nil && m.head(a).rec != nil {
		c.epoch = m.head(a).rec.Owner.Epoch
	}
	if refusal := m.begin(c); refusal != nil {
		m.reply(c.ID, refusal)
		return
	}
	*c.list = append(*c.list, c)
}

// begin validates a command and notes what it asks for. Later decisions carry the command out.
func (m *Machine) begin(c *call) *Refusal {
	a := m.appOf[c.App]
	switch _, err := policy.ParseRestartType(string(c.Type)); {
	case m.phase == PhaseClosing:
		return &Refusal{RefuseClosing, string(m.cfg.Self)}
	case c.Type != "" && err != nil:
		return refuse(RefuseBadType, "%q: permanent, transient or temporary", c.Type)
	case c.Verb == VerbConfig || c.Verb == VerbLoad && c.Spec != nil:
		return m.commandSpec(c)
	case c.Verb == VerbReload && c.Reload != nil:
		return m.commandReload(c)
	case c.Verb == VerbDrain || c.Verb == VerbUndrain || c.Verb == VerbForget, c.isPause() && c.App == "":
		return m.commandOrder(c)
	case a != nil && a.awaitsApply:
		return refuse(RefuseRemoved, "%s: %s", c.App, notAppliedYet)
	case a == nil, a.dropped && a.Spec == nil && !a.Defined:
		return refuse(RefuseNotLoaded, "unknown app %s", c.App)
	case a.dropped:
		return refuse(RefuseRemoved, "%s was taken out of distributed. To run it as a local app, restart this node with the new file", c.App)
	}
	if refusal, handled := m.commandJob(a, c); handled {
		return refusal
	}
	if c.Verb == VerbStart && !c.AtBoot && !c.KeepStops && m.isOutAlone(a) && (c.Cluster || a.started) {
		if b := m.stoppedMember(a); c.By == "" && !c.Cluster && b != nil { // a program does not overrule an operator
			return refuseStopped(b, m.haltOf(b))
		}
		if c.Type == "" {
			m.commandUnhalt(a, c)
			return nil
		}
		c.Cluster = true // only the order of the whole group has a type
	}
	switch {
	case c.Cluster && c.Verb == VerbStop && c.Member:
		return m.commandHalt(a, c)
	case c.isPause() || c.Cluster && (c.Verb == VerbStart || c.Verb == VerbStop):
		c.app = m.head(a)
		if !c.KeepStops {
			c.named = a
		}
		return m.commandOrder(c)
	case c.Verb == VerbStart && m.isOrderedToStop(a):
		c.app = m.head(a)
		return m.startDespiteStop(c.app, c)
	case m.head(a) != a && c.Verb != VerbReset && (c.Verb != VerbRestart || !a.knowsNeeds()):
		return m.commandFollower(a, c)
	}
	c.app, c.list = a, &a.callers
	m.touch(a)
	switch c.Verb {
	case VerbStart:
		return m.commandStart(a, c)
	case VerbStop:
		return m.commandStop(a, c)
	case VerbTakeover:
		return m.commandTakeover(a, c)
	case VerbPermit:
		if !c.Permitted && m.owns(a) && m.staysWithData(a, m.cfg.Self) {
			return m.refuseLoss(a, m.bestIncomplete(a))
		}
		m.commandPermit(a, c)
		return nil
	case VerbRestart:
		c.lastRun = m.runSeq
		return m.commandRestart(a)
	case VerbReset:
		m.commandReset(a)
		return nil
	case VerbLoad:
		return nil // an app in the configuration counts as loaded
	}
	return &Refusal{RefuseNoVerb, string(c.Verb)}
}

func (c *call) isPause() bool { return c.Verb == VerbPause || c.Verb == VerbResume }

// calls lists all commands that wait for a result, oldest first.
func (m *Machine) calls() []*call {
	all := slices.Concat(m.spec.callers, m.orderCalls)
	for _, a := range m.agenda.apps {
		all = append(all, a.callers...)
	}
	slices.SortFunc(all, func(a, b *call) int { return cmp.Compare(a.n, b.n) })
	return all
}

// caller returns the oldest waiting call with this verb, or nil.
func (s *record) caller(v Verb) *call {
	return firstWhere(s.callers, func(c *call) bool { return c.Verb == v })
}

// remove takes the call from its list, and reports whether it was still waiting.
func (c *call) remove() bool {
	i := slices.Index(*c.list, c)
	if i >= 0 {
		*c.list = slices.Delete(*c.list, i, i+1)
	}
	return i >= 0
}

// finish answers a call, unless it is answered already or its caller has gone away.
func (m *Machine) finish(c *call, err *Refusal) {
	if c.remove() {
		m.reply(c.ID, err)
	}
}

func (m *Machine) refuseCalls(a *app, v Verb, why *Refusal) {
	for c := a.caller(v); c != nil; c = a.caller(v) {
		m.finish(c, why)
	}
}

func (m *Machine) reply(id CallID, err *Refusal) {
	m.answers = append(m.answers, Reply{ID: id, Err: err})
}

// answer sends the replies. Before that, Step sends the heartbeat that announces the change. If the
// caller asks another node next, that node should already know of the change.
func (m *Machine) answer() {
	m.actions = append(m.actions, m.answers...)
	m.answers = nil
}

func (m *Machine) decideCalls() {
	for _, c := range m.calls() {
		if done, err := m.result(c); done {
			m.finish(c, m.withCleanupResult(c, err))
		} else if m.missesResult(c) {
			m.finish(c, &Refusal{RefuseGivenUp, "the records could not be read in time, so the result is unknown"})
		} else if !c.tookEffect && m.hasTakenEffect(c) {
			c.tookEffect, m.answers = true, append(m.answers, TookEffect{c.ID})
		}
	}
}

// result reports whether a command is done, and why it has failed.
func (m *Machine) result(c *call) (done bool, err *Refusal) {
	switch {
	case m.phase == PhaseClosing:
		return true, &Refusal{RefuseClosing, string(m.cfg.Self)}
	case c.Verb == VerbReload:
		return m.reloadResult(c)
	case c.order.Is(policy.OrderUnstop):
		return m.continueStart(c)
	case c.order.Verb != "":
		return m.orderResult(c)
	case c.app == nil:
		return m.changeResult(c)
	case c.Verb == VerbStart:
		return m.startResult(c.app, c)
	case c.Verb == VerbStop:
		return m.stopResult(c.app, c)
	case c.Verb == VerbTakeover:
		return m.takeoverResult(c.app, c)
	case c.Verb == VerbRestart:
		return m.restartResult(c.app, c)
	case c.Verb == VerbReset:
		return m.resetResult(c.app)
	case c.Verb == VerbPermit:
		return m.permitResult(c.app, c)
	}
	return true, nil
}

// missesResult reports whether a command should time out because this node has been unable to read the
// records for commandTimeout. A start or restart never times out in this way.
func (m *Machine) missesResult(c *call) bool {
	if c.app == nil || c.order.Verb != "" || c.app.Spec == nil || c.Verb == VerbStart || c.Verb == VerbRestart || c.AtBoot || m.phase != PhaseUp || m.unwritten(c.app) {
		return false
	}
	return m.bucket.lost != "" && m.passed(max(c.at, m.bucket.lostAt).Add(commandTimeout))
}
