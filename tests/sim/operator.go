package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// With Knobs.Orders, operators also give the commands that last (see policy.Order), and restart apps.
// Drains and pauses end by themselves, so a calm needs no command to end them.

// orderMax is the longest time of a drain or a pause.
const orderMax = 10 * time.Second

func (w *World) randomOrder() {
	c := w.work
	cmd := machine.Command{App: pick(c, w.Knobs.Specs...).App, By: "an operator", Reason: fmt.Sprint(w.Stats.Commands + 1)}
	switch cmd.Verb = pick(c, machine.VerbStart, machine.VerbStart, machine.VerbStop, machine.VerbRestart, machine.VerbDrain, machine.VerbUndrain, machine.VerbPause, machine.VerbResume); cmd.Verb {
	case machine.VerbStart:
		cmd.Cluster = c.happens(0.7)
	case machine.VerbStop:
		cmd.Cluster = true
		cmd.Member = w.Knobs.Apart && slices.Contains(w.Knobs.members(), cmd.App) && w.needs.happens(0.8)
		w.everStopped[w.Knobs.headOf(cmd.App)] = true
	case machine.VerbDrain, machine.VerbUndrain:
		cmd.App, cmd.Node, cmd.Force = "", pick(c, w.nodes...).name, c.happens(0.2)
	case machine.VerbPause, machine.VerbResume:
		if c.happens(0.5) {
			cmd.App = ""
		}
	}
	if cmd.Verb == machine.VerbDrain || cmd.Verb == machine.VerbPause {
		cmd.For = time.Millisecond + c.upTo(orderMax)
	}
	w.command(pick(c, w.nodes...), cmd)
}

// noteConfirmed remembers a stop of the whole cluster that a node has reported as done.
func (w *World) noteConfirmed(c call, r machine.Reply) {
	if c.verb == machine.VerbStop && c.inCluster && r.Err == nil {
		w.confirmed[fmt.Sprint(r.ID)] = true
		w.checkHalted()
	}
}

// checkStop checks that no instance starts while a confirmed stop is the app's latest order. A store that
// loses or changes records can undo a stop for a moment.
func (w *World) checkStop(a *simNode, app policy.App) {
	k := w.Knobs
	if !k.Orders || k.BucketLoss || k.Rollback || k.Corruption {
		return
	}
	head := policy.Key{Kind: policy.KeyRun, Name: string(k.headOf(app))}
	if o := w.store.register(head).asOf(w.now).Order; o.Is(policy.OrderStop) && w.confirmed[o.Reason] {
		w.check.Fail("stop", "%s starts %s, although %s", a.name, app, o.Sentence(nil))
	}
}

// previewDrain makes a dry run, if the only event of a step is a drain. The returned function compares it with
// what the node has decided in that step. Timers may change the node in the same step, so a dry run
// after the step counts too.
func (w *World) previewDrain(a *simNode, events []machine.Input) func([]machine.Action) {
	cmd, _ := events[0].(machine.Command)
	if cmd.Verb != machine.VerbDrain || len(events) > 1 {
		return func([]machine.Action) {}
	}
	dryRun := func() ([]string, bool) {
		s := a.m.Status()
		steps, cause := explain.DrainSteps(new(s.Document("default", status.Quorum{OK: true}, nil)), cmd.Node, cmd.Force)
		return steps, cause != ""
	}
	steps, before := dryRun()
	return func(actions []machine.Action) {
		for _, act := range actions {
			reply, _ := act.(machine.Reply)
			write, _ := act.(machine.Write)
			refused := reply.ID == cmd.ID && reply.Err != nil && reply.Err.Kind == machine.RefuseNowhere
			if o := write.Write.Record.Order; !refused && (!o.Is(policy.OrderDrain) || o.Reason != cmd.Reason) {
				continue
			}
			if _, after := dryRun(); before != refused && after != refused {
				w.check.Fail("preview", "%s: the dry run for %s says %q, but the drain's refusal is: %v", a.name, cmd.Node, steps, reply.Err)
			}
		}
	}
}
