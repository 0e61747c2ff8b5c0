package agent

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// perform carries out an action of the machine. It decides nothing: each result goes back to the
// machine as an event.
func (n *Agent) perform(ctx context.Context, a machine.Action) {
	switch a := a.(type) {
	case machine.Write:
		n.work.Go(func() { n.write(ctx, a) })
	case machine.Read:
		n.work.Go(func() { n.read(ctx, a) })
	case machine.Remember:
		n.remember(a)
	case machine.StartApp:
		n.startApp(a)
	case machine.StopApp:
		n.onRun(a.Run, func(i run.Instance) { i.Stop() })
	case machine.KillApp:
		n.onRun(a.Run, func(i run.Instance) { i.Kill(fmt.Errorf("%w: %s", run.ErrFenced, a.Cause)) })
	case machine.SendHeartbeat:
		n.sendBeat(a.Heartbeat)
	case machine.Prove:
		n.work.Go(func() {
			n.Post(machine.Proved{Node: a.Record.Node, Agent: a.Record.Agent, Gone: n.opts.Prover.Prove(a.Record)})
		})
	case machine.Reply:
		n.reply(a)
	case machine.Emit:
		n.Note(a.Event)
	case machine.Exit:
		n.exit = &Exit{Code: a.Code, Reason: a.Reason, Hint: a.Hint, Theirs: a.Theirs}
	}
}

// unknownPause delays an unknown outcome. Without a connection, a write fails at once and the
// machine repeats a renewal at once. That would use a whole processor.
const unknownPause = 50 * time.Millisecond

func (n *Agent) write(ctx context.Context, a machine.Write) {
	ctx, cancel := context.WithTimeout(ctx, n.opts.Machine.Lease.Request)
	defer cancel()
	begun := n.opts.Clock.Now()
	rev, outcome, err := n.opts.Store.CAS(ctx, a.Write)
	if n.opts.Observer.Wrote != nil {
		n.opts.Observer.Wrote(a.Op, outcome, n.opts.Clock.Now().Sub(begun))
	}
	if outcome == policy.OutcomeUnknown {
		pause(ctx, unknownPause)
	}
	ev := machine.Wrote{Req: a.Req, Outcome: outcome, Rev: rev}
	if err != nil {
		ev.Hint = err.Error()
	}
	n.Post(ev)
	if outcome != policy.OutcomeOK {
		n.log.Debug("write", "op", string(a.Op), "key", a.Write.Cell.Key.String(), "expect", a.Write.Expect, "outcome", outcome.String(), "cause", ev.Hint)
	}
}

func (n *Agent) read(ctx context.Context, a machine.Read) {
	ctx, cancel := context.WithTimeout(ctx, n.opts.Machine.Lease.Request)
	defer cancel()
	cell, err := n.opts.Store.ReadThrough(ctx, a.Key, a.Alt)
	n.Post(machine.ReadDone{Req: a.Req, OK: err == nil, Cell: cell})
}

// reply answers a caller together with the next status, if the caller still waits.
func (n *Agent) reply(a machine.Reply) {
	if to, waiting := n.calls.LoadAndDelete(a.ID); waiting {
		n.answers = append(n.answers, answer{to.(chan *machine.Refusal), a.Err})
	}
}

func (n *Agent) startApp(a machine.StartApp) {
	runner, ok := n.opts.Runners(a.App)
	if !ok {
		n.Post(machine.StartFailed{Run: a.Run, Reason: "neither a command nor a registered app"})
		return
	}
	s := run.Start{
		App: a.App, Node: n.Name(), Cluster: n.opts.Cluster, Session: a.Session, Epoch: a.Epoch,
		Kind: a.Kind, From: a.From,
	}
	if n.opts.Args != nil {
		s.Args = n.opts.Args(a.App)
	}
	switch {
	case a.Session != "":
		s.Phases = a.Phases
	case n.opts.Phases != nil:
		s.Phases = n.opts.Phases(a.App)
	}
	i := runner.Start(s)
	n.runs[a.Run] = i
	n.work.Go(func() { n.follow(a.Run, i) })
}

func (n *Agent) follow(run machine.RunID, i run.Instance) {
	select {
	case <-i.Started():
		n.Post(machine.Started{Run: run})
	case <-i.Done():
	}
	e := i.Exit()
	if !e.Started {
		n.Post(machine.StartFailed{Run: run, Reason: limited(fmt.Sprint(e.Err))})
		return
	}
	n.Post(machine.Exited{Run: run, Normal: e.Normal, Reason: limited(e.Reason)})
}

// reasonMax limits, in bytes, what an app says about its end. This text goes into records and
// history, and a NATS message has at most 1 MiB. The beginning of a stack trace is enough.
const reasonMax = 4 << 10

func limited(reason string) string {
	if len(reason) <= reasonMax {
		return reason
	}
	return strings.ToValidUTF8(reason[:reasonMax], "") + "…"
}

func (n *Agent) onRun(id machine.RunID, f func(run.Instance)) {
	if i := n.runs[id]; i != nil {
		f(i)
	}
}

func (n *Agent) forget(ev machine.Input) {
	switch ev := ev.(type) {
	case machine.StartFailed:
		delete(n.runs, ev.Run)
	case machine.Exited:
		delete(n.runs, ev.Run)
	}
}

// endRuns kills the instances that still run when the loop has ended: no app may run longer than
// its node.
func (n *Agent) endRuns() {
	for _, i := range n.runs {
		i.Kill(run.ErrFenced)
	}
	for _, i := range n.runs {
		<-i.Done()
	}
}

// remember gives a memory to the disk. It replaces one that still waits, because the newer one has
// everything.
func (n *Agent) remember(r machine.Remember) {
	select {
	case <-n.disk:
	default:
	}
	n.disk <- r // never blocks: the loop is the only sender
}

func (n *Agent) keepDisk(ctx context.Context) {
	broken := false
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-n.disk:
			err := n.opts.Disk.Save(r.Memory)
			n.Post(machine.Remembered{Req: r.Req, OK: err == nil})
			switch {
			case err != nil && !broken:
				n.log.Error("state file", "err", err)
			case err == nil && broken:
				n.log.Info("the state file can be written again")
			}
			broken = err != nil
		}
	}
}

// beatsOutMax limits how many heartbeats wait for the bus: four seconds' worth.
const beatsOutMax = 16

// sendBeat never waits: publishing may block on a full socket, and the loop has a deadline. A
// heartbeat that does not fit is dropped, because the next one says the same.
func (n *Agent) sendBeat(b machine.Heartbeat) {
	select {
	case n.out <- outgoing{beat: b}:
	default:
		n.beatsLost.Add(1)
	}
}

// outgoing is a heartbeat, or answers that must wait until earlier heartbeats are sent.
type outgoing struct {
	beat    machine.Heartbeat
	answers []answer // nil: this is a heartbeat
}

type answer struct {
	to  chan<- *machine.Refusal // has a buffer, so that sending never blocks
	err *machine.Refusal
}

func (n *Agent) keepBeats(told chan<- struct{}) {
	defer close(told)
	for o := range n.out {
		if o.answers != nil {
			giveNow(o.answers)
		} else if err := n.opts.Bus.PublishBeat(o.beat); err != nil {
			n.log.Debug("heartbeat", "err", err)
		}
	}
}
