package machine

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

const n4 = node.Name("n4@h")

func list(groups ...[]node.Name) rigOption {
	return func(r *rig, _ *Config) { r.spec.Groups = groups }
}

func never4(r *rig, _ *Config) { r.spec.Takeover = policy.Never }

var fourNodes = list(nodes(n1), nodes(n2), nodes(n3), nodes(n4))

// worseOwner makes n3 run the app, and then starts the app on n2, which has higher priority.
func (r *rig) worseOwner() (*peer, policy.Record) {
	r.t.Helper()
	p := r.standby(n3)
	c := r.put(ownedBy(p, 4))
	r.call(VerbStart)
	return p, c
}

// commandTakeover gives the machine a takeover command while n1 runs the app.
func (r *rig) commandTakeover() (*peer, policy.Record) {
	r.t.Helper()
	p := r.follow()
	r.call(VerbTakeover)
	return p, r.records[policy.AppKey(theApp)]
}

func (r *rig) asks(command bool) func(*policy.AppRecord) {
	return func(rec *policy.AppRecord) {
		rec.Next = r.mySlot(0, "")
		rec.Next.Command = command
		rec.Next.Awaited = !command // these tests ask by priority only while a start command waits
	}
}

func TestTakeoverIsRequestedIfConditionsAreMet(t *testing.T) {
	t.Run("better than the owner", func(t *testing.T) {
		r := newRig(t)
		_, c := r.worseOwner()
		r.ok(r.wants(OpAsk, c, r.asks(false)))
		r.pass(time.Second)
		r.quiet() // an acknowledged takeover request does not yet allow the node to start the app
	})
	t.Run("by command, whatever the priority", func(t *testing.T) {
		r := newRig(t)
		_, c := r.commandTakeover()
		r.wants(OpAsk, c, r.asks(true))
	})
	t.Run("the node that asked for the app is dead", func(t *testing.T) {
		r := newRig(t, fourNodes)
		q := r.join(n1)
		q.ends(policy.SessionDead)
		p := r.standby(n3)
		rec := ownedBy(p, 4)
		rec.Next = q.slot(0)
		c := r.put(rec)
		r.call(VerbStart)
		r.wants(OpAsk, c, r.asks(false))
	})
	t.Run("a worse node has asked for the app", func(t *testing.T) {
		r := newRig(t, fourNodes)
		p, q := r.standby(n4), r.standby(n3)
		rec := ownedBy(p, 4)
		rec.Next = q.slot(0)
		c := r.put(rec)
		r.call(VerbStart)
		r.wants(OpAsk, c, r.asks(false))
	})
	t.Run("a command replaces any other request", func(t *testing.T) {
		r := newRig(t)
		p := r.follow()
		_ = p
		q := r.standby(n3)
		c := r.edit(func(rec *policy.AppRecord) { rec.Next = q.slot(0); rec.Next.Command = true })
		r.call(VerbTakeover)
		r.wants(OpAsk, c, r.asks(true))
	})
	t.Run("it had asked by priority: again, by command, so that the app stays (A-41)", func(t *testing.T) {
		r := newRig(t)
		_, c := r.worseOwner()
		c = r.ok(r.wants(OpAsk, c, r.asks(false)))
		r.call(VerbTakeover)
		r.ok(r.wants(OpAsk, c, r.asks(true)))
		c = r.edit(func(rec *policy.AppRecord) { rec.Owner = policy.Slot{} })
		if w := r.write(OpClaim); !w.Write.Record.App.Pinned {
			t.Errorf("claimed without the pin: %+v after %+v", w.Write.Record.App, c.App)
		}
	})
}

func TestNoTakeoverRequestIfAConditionIsMissing(t *testing.T) {
	for _, tc := range []struct {
		name string
		opts []rigOption
		make func(r *rig, rec *policy.AppRecord) // rec is owned by n3
	}{
		{"want = run", nil, func(_ *rig, rec *policy.AppRecord) { rec.Want = policy.WantStopped }},
		{"no start pending", nil, func(_ *rig, rec *policy.AppRecord) { rec.First = policy.FirstWait }},
		{"a better next left alone", nil, func(r *rig, rec *policy.AppRecord) { rec.Next = r.join(n1).slot(0) }},
		{"a next by command left alone", []rigOption{fourNodes}, func(r *rig, rec *policy.AppRecord) {
			rec.Next = r.join(n4).slot(0)
			rec.Next.Command = true
		}},
		{"to be better: the same tuple (A-38)", []rigOption{tuple}, func(*rig, *policy.AppRecord) {}},
		{"to be better: the owner is", nil, func(r *rig, rec *policy.AppRecord) { rec.Owner = r.standby(n1).slot(4) }},
		{"to be the best", nil, func(r *rig, rec *policy.AppRecord) { r.standby(n1) }},
		{"a mode that moves by priority", []rigOption{never4}, func(*rig, *policy.AppRecord) {}},
		{"permission", nil, func(r *rig, _ *policy.AppRecord) {
			r.call(VerbPermit, permitted(false))
		}},
		{"a listed node", []rigOption{list(nodes(n1), nodes(n3))}, func(*rig, *policy.AppRecord) {}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t, tc.opts...)
			rec := ownedBy(r.standby(n3), 4)
			tc.make(r, &rec)
			r.m.appOf[theApp].started = true // mark the app as started without a start command
			r.put(rec)
			r.pass(time.Second)
			r.quiet()
		})
	}
	t.Run("priority alone does not move an app that a command placed (A-41)", func(t *testing.T) {
		r := newRig(t)
		p := r.standby(n3)
		r.m.appOf[theApp].started = true
		rec := ownedBy(p, 4)
		rec.Pinned = true
		r.put(rec)
		r.pass(time.Second)
		r.quiet()
		r.call(VerbPermit, permitted(false))
		r.call(VerbPermit, permitted(true))
		r.write(OpAsk) // an operator gave a command on this node, so the node requests a takeover
	})
	t.Run("start in the mode never does not move it; a command does", func(t *testing.T) {
		r := newRig(t, never4)
		_, c := r.worseOwner()
		r.quiet()
		r.call(VerbTakeover)
		r.wants(OpAsk, c, r.asks(true))
	})
}

func TestOutcomesOfATakeoverRequest(t *testing.T) {
	t.Run("refused: decide again", func(t *testing.T) {
		r := newRig(t)
		p, _ := r.worseOwner()
		w := r.write(OpAsk)
		r.unheard = true
		c := r.put(ownedBy(p, 6))
		r.refuse(w)
		r.reread()
		r.wants(OpAsk, c, r.asks(false))
	})
	t.Run("no answer: read again; a write that is applied late does no harm", func(t *testing.T) {
		r := newRig(t)
		p, c := r.worseOwner()
		w := r.write(OpAsk)
		r.unknown(w)
		r.reread()
		r.pass(100 * time.Millisecond)
		r.ok(r.wants(OpAsk, c, r.asks(false)))
		p.ends(policy.SessionDead)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: 99})
		r.noStart()
	})
}

func TestNodeWithdrawsItsTakeoverRequest(t *testing.T) {
	cleared := func(rec *policy.AppRecord) { rec.Next = policy.Slot{} }
	for _, tc := range []struct {
		name string
		do   func(r *rig)
	}{
		{"permission gone", func(r *rig) { r.call(VerbPermit, permitted(false)) }},
		{"start withdrawn", func(r *rig) { r.call(VerbStop, func(c *Command) { c.ID = 2 }) }},
		{"want = stopped", func(r *rig) { r.edit(func(rec *policy.AppRecord) { rec.Want = policy.WantStopped }) }},
		{"stopped and started since", func(r *rig) { r.edit(func(rec *policy.AppRecord) { rec.First = policy.FirstGo }) }},
	} {
		t.Run("exclusive, "+tc.name, func(t *testing.T) {
			r := newRig(t)
			r.commandTakeover()
			r.ok(r.write(OpAsk))
			tc.do(r)
			c := r.records[policy.AppKey(theApp)]
			w := r.wants(OpClearNext, c, cleared)
			r.unknown(w)
			r.reread()
			r.pass(100 * time.Millisecond)
			w = r.wants(OpClearNext, c, cleared)
			r.unheard = true
			c = r.edit(func(rec *policy.AppRecord) { rec.Since = 1 })
			r.refuse(w)
			r.reread()
			r.wants(OpClearNext, c, cleared)
		})
	}
	t.Run("only the request of this node's current session", func(t *testing.T) {
		r := newRig(t)
		r.follow()
		slot := r.mySlot(0, "")
		slot.Session = "a former one"
		r.edit(func(rec *policy.AppRecord) { rec.Next, rec.Want = slot, policy.WantStopped })
		r.pass(time.Second)
		r.quiet()
	})
}
