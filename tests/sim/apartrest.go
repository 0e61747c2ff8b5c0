package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// disturbMember does something to one member of a group at rest, and checks how far that reaches. See apart.go for the rules.
func (w *World) disturbMember() {
	k := w.Knobs
	isDown := func(app policy.App) bool { return w.programOf(app) == nil }
	if slices.ContainsFunc(k.members(), isDown) || w.triesAgain() || k.BadDisk != "" {
		return
	}
	member := w.programOf(pick(w.needs, k.members()...))
	var others []*run
	for _, app := range k.Specs[0].Together {
		if r := w.programOf(app); r != nil && !k.reaches(member.app, app) {
			others = append(others, r)
		}
	}
	if !slices.ContainsFunc(others, func(r *run) bool { return !k.isJob(r.app) }) {
		return
	}
	if w.trace.on {
		w.trace.line(w, member.node.name, "DISTURB", "%s", member.app)
	}
	w.Stats.Disturbed++
	pick(w.needs, w.stopMember, w.restartMember, w.breakMember)(member, others)
}

// succeeds gives a command, and waits for its answer.
func (w *World) succeeds(a *simNode, cmd machine.Command) {
	answer := &machine.Refusal{Reason: "no answer"}
	cmd.By, cmd.Reason = "an operator", fmt.Sprint(w.Stats.Commands+1)
	w.commandThen(a, cmd, func(err *machine.Refusal) { answer = err })
	for end := w.now + w.boundOfAll(); answer != nil && w.now < end; {
		w.runUntil(w.now + 100*time.Millisecond)
	}
	if answer != nil {
		w.check.Fail("N5", "the answer of %s to %s %s is: %v", a.name, cmd.Verb, cmd.App, answer)
	}
}

func (w *World) wantUntouched(member *run, others []*run) {
	for _, r := range others {
		if r.gone || r.end != endUp {
			w.check.Fail("N2", "%s has stopped with %s, which it does not need", r.app, member.app)
		}
	}
}

func (w *World) wantAllMembers() {
	for _, app := range w.Knobs.members() {
		if r := w.programOf(app); r == nil || !r.up {
			w.check.Fail("N5", "the command has succeeded, but %s is not up", app)
		}
	}
}

func (w *World) stopMember(member *run, others []*run) {
	w.succeeds(pick(w.needs, w.nodes...), machine.Command{Verb: machine.VerbStop, App: member.app, Cluster: true, Member: true})
	w.runUntil(w.now + w.needs.upTo(10*time.Second))
	w.wantUntouched(member, others)
	if w.needs.happens(0.5) {
		return // the next storm begins with a member that is out
	}
	w.everStopped[w.Knobs.headOf(member.app)] = true
	w.succeeds(pick(w.needs, w.nodes...), machine.Command{Verb: machine.VerbStart, App: member.app, Cluster: true})
	w.wantAllMembers()
}

func (w *World) restartMember(member *run, others []*run) {
	w.succeeds(member.node, machine.Command{Verb: machine.VerbRestart, App: member.app})
	w.wantAllMembers()
	w.wantUntouched(member, others)
}

// breakMember lets a member crash soon after each start, on all nodes.
func (w *World) breakMember(member *run, others []*run) {
	const watchFor = 12 * time.Minute // longer than the longest pause of a node
	exits, witness := w.Stats.Exits, others[0]
	w.broken = member.app
	defer func() { w.broken = "" }()
	w.plan(member, 0, endCrashed)
	visited := []*simNode{witness.node}
	for end := w.now + watchFor; w.now < end && w.check.Err() == nil; {
		w.runUntil(w.now + 200*time.Millisecond)
		r := w.programOf(witness.app)
		switch {
		case w.Stats.Exits != exits: // the member's type ends its node
			return
		case r == nil || r == witness:
		case slices.Contains(visited, r.node):
			w.check.Fail("N4", "%s starts on %s again, because %s fails", r.app, r.node.name, member.app)
		default:
			witness, visited = r, append(visited, r.node)
		}
	}
	if w.programOf(witness.app) == nil {
		w.check.Fail("N4", "%s does not run, because %s fails", witness.app, member.app)
	}
}
