package sim

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/sim/checkers"
)

// call is a command that has not been answered yet.
type call struct {
	node  *simNode
	pid   checkers.PID
	verb  machine.Verb
	app   policy.App
	alone bool // the caller has disconnected, so no answer is needed
	at    Time

	inCluster bool
	losesData bool
	then      func(*machine.Refusal) // gets the answer; may be nil
}

// answerMax is how long a call may wait for its answer. A node gives up a write after 30 s. After
// the loss of a bucket it waits longer.
func (w *World) answerMax() time.Duration { return 31*time.Second + 2*w.Knobs.leaseMax() }

func (w *World) command(a *simNode, c machine.Command) { w.commandThen(a, c, nil) }

func (w *World) commandThen(a *simNode, c machine.Command, then func(*machine.Refusal)) {
	w.noteReset(a, c)
	if a.pid == 0 || a.frozen {
		return
	}
	w.Stats.Commands++
	c.ID = machine.CallID(w.Stats.Commands)
	c.LoseData = w.losesData(c.Verb)
	alone := w.round.faults && w.work.happens(0.05)
	w.calls[c.ID] = call{a, a.pid, c.Verb, c.App, alone, w.now, c.Cluster, c.LoseData, then}
	if c.Verb == machine.VerbStop {
		a.stops[w.Knobs.headOf(c.App)]++
	}
	w.tell(a, 0, c)
	if alone {
		w.tell(a, w.work.upTo(2*time.Second), machine.Cancel{ID: c.ID})
	}
}

func (w *World) replied(a *simNode, r machine.Reply) {
	w.Stats.Replies++
	c, open := w.calls[r.ID]
	if !open {
		w.check.Fail("reply", "%s answered call %d twice, or never asked", a.name, r.ID)
	}
	if c.verb == machine.VerbStop && r.Err != nil && r.Err.Kind == machine.RefuseGivenUp && !strings.Contains(r.Err.Error(), "result is unknown") {
		a.stops[w.Knobs.headOf(c.app)]--
	}
	if c.verb == machine.VerbLoad && r.Err == nil {
		w.Stats.Loads++
	}
	w.noteConfirmed(c, r)
	delete(w.calls, r.ID)
	if c.then != nil {
		w.after(0, func() { c.then(r.Err) })
	}
}

// randomCommand gives a random command, as a user would.
func (w *World) randomCommand() {
	c := w.work
	if w.Knobs.Orders && c.happens(0.4) {
		w.randomOrder()
		return
	}
	if w.Knobs.Local && c.happens(0.4) {
		w.switcherCommand()
		return
	}
	a, app := w.nodes[c.IntN(len(w.nodes))], c.IntN(len(w.Knobs.Specs))
	cmd := machine.Command{App: w.Knobs.Specs[app].App}
	switch c.IntN(15) {
	case 0, 1, 2, 3:
		cmd.Verb = machine.VerbStart
	case 4:
		cmd.Verb = machine.VerbStop
	case 5:
		cmd.Verb, cmd.All = machine.VerbStop, true
	case 6, 7:
		cmd.Verb = machine.VerbTakeover
		w.moved[w.Knobs.head(app)] = true
	case 8:
		cmd.Verb = machine.VerbPermit
	case 9, 10:
		cmd.Verb, cmd.Permitted, cmd.Persist = machine.VerbPermit, true, c.IntN(2) == 0
	case 12, 13:
		cmd.Verb, cmd.Apply = machine.VerbConfig, w.specification(w.switched())
		if w.Knobs.ByFiles || w.Knobs.Local && c.happens(0.5) {
			cmd.Verb, cmd.Spec, cmd.Apply = machine.VerbLoad, cmd.Apply.Spec(cmd.App), nil
		}
	case 14:
		if cmd.Verb = machine.VerbReset; c.happens(0.5) {
			cmd.Verb, cmd.Reload = machine.VerbReload, w.reload(a, cmd.App)
		}
	case 11:
		w.shutdown(a)
		return
	}
	w.command(a, cmd)
}

// reload gives an app a new command. The files may have an old specification.
func (w *World) reload(a *simNode, app policy.App) *machine.Reload {
	apps := w.appConfigs(a, w.files(w.work.happens(oldFilesChance)))
	return &machine.Reload{Apps: apps, Renewed: []policy.App{app, switcher}}
}

// specification returns a random specification with new node lists. Its failover timeouts never exceed
// the initial ones, so the cluster needs no more time to settle.
func (w *World) specification(withSwitcher bool) *policy.SpecRecord {
	rec := &policy.SpecRecord{}
	for i, s := range w.Knobs.Specs {
		other := *s
		other.Groups, other.Takeover = w.list(i), drawTakeover(w.work)
		if other.Timeout > 0 && !w.Knobs.Copies { // see timeoutOf
			other.Timeout = policy.Timeout(w.work.upTo(time.Duration(other.Timeout)))
		}
		if w.Knobs.head(i) != i {
			shareEntry(&other, &rec.Specs[0])
		}
		rec.Specs = policy.PutSpec(rec.Specs, other)
	}
	if withSwitcher {
		rec.Specs = policy.PutSpec(rec.Specs, *w.switcherSpec())
	}
	rec.Digest = policy.Digest("sim", nil, rec.Specs)
	return rec
}

// list returns a random node list for the i-th app. At least one node of the list can always run the
// app. If the app has no failover, only its last owner may be able to, so the list then contains all
// nodes.
func (w *World) list(i int) [][]node.Name {
	k := w.Knobs
	able := func(n node.Name) bool { return n != k.BadDisk && !k.lacks(n, i) }
	for {
		groups := k.drawGroups(w.work)
		nodes := slices.Concat(groups...)
		if len(nodes) == len(k.Nodes) || k.Specs[i].Timeout != policy.Infinite && slices.ContainsFunc(nodes, able) {
			return groups
		}
	}
}

func (w *World) shutdown(a *simNode) {
	w.command(a, machine.Command{Verb: machine.VerbShutdown})
}

// allRuns returns the instances that exist, oldest first.
func (w *World) allRuns() []*run {
	var rs []*run
	for _, id := range slices.Sorted(maps.Keys(w.runs)) {
		rs = append(rs, w.runs[id])
	}
	return rs
}
