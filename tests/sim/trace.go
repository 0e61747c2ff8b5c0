package sim

import (
	"fmt"
	"io"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// tracer writes one short line per event. Renewals, pulses, ticks and unchanged heartbeats appear only on
// demand.
type tracer struct {
	on         bool
	all        bool
	out        io.Writer
	heartbeats map[*simNode]string // the last heartbeat that was written
}

// Trace writes one line per event. If all is set, it includes heartbeats, renewals, pulses and ticks.
func (w *World) Trace(out io.Writer, all bool) {
	w.trace = tracer{on: true, all: all, out: out, heartbeats: map[*simNode]string{}}
}

func (t *tracer) line(w *World, n node.Name, what, format string, args ...any) {
	fmt.Fprintf(t.out, "%12.6f %-3s %-9s %s\n", w.now.Seconds(), strings.TrimSuffix(string(n), "@sim"), what, fmt.Sprintf(format, args...))
}

func (t *tracer) event(w *World, a *simNode, ev machine.Input) {
	switch ev := ev.(type) {
	case machine.Tick:
		if t.all {
			t.line(w, a.name, "tick", "")
		}
	case machine.Heard:
		if t.all {
			t.line(w, a.name, "heard", "%s %d %s %s full=%t", ev.Heartbeat.Node, ev.Heartbeat.N, ev.Heartbeat.Phase, ev.Heartbeat.Session, ev.Heartbeat.Full)
		}
	case machine.Pulsed:
		if t.all {
			t.line(w, a.name, "pulsed", "%+v", ev.Pulse)
		}
	case machine.Viewed:
		t.viewed(w, a, ev.View)
	case machine.Wrote:
		if !t.all && ev.Outcome == policy.OutcomeOK && a.renews(ev.Req) {
			return
		}
		t.line(w, a.name, "wrote", "req %d %s rev %d", ev.Req, ev.Outcome, ev.Rev)
	case machine.ReadDone:
		t.line(w, a.name, "read", "req %d ok=%t %s", ev.Req, ev.OK, recordText(ev.Record))
	default:
		t.line(w, a.name, strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", ev), "machine.")), "%+v", ev)
	}
}

func (t *tracer) viewed(w *World, a *simNode, v policy.View) {
	switch {
	case v.Lost != "":
		t.line(w, a.name, "view", "lost: %s", v.Lost)
	case v.Snapshot:
		t.line(w, a.name, "view", "snapshot %d", v.Seq)
		for _, c := range v.Records {
			t.line(w, a.name, "", "  %s", recordText(c))
		}
	case t.all || v.Records[0].Node == nil || v.Records[0].Node.State != policy.SessionLive:
		t.line(w, a.name, "view", "%s", recordText(v.Records[0]))
	}
}

func (t *tracer) action(w *World, a *simNode, act machine.Action) {
	switch act := act.(type) {
	case machine.Write:
		if a.renewal = 0; act.Op == machine.OpRenew && !act.Write.Alt {
			a.renewal = act.Req
		}
		if a.renewal != 0 && !t.all {
			return
		}
		t.line(w, a.name, "> WRITE", "req %d %s %s expect %d alt=%t", act.Req, act.Op, recordText(act.Write.Record), act.Write.Expect, act.Write.Alt)
	case machine.SendHeartbeat:
		t.heartbeat(w, a, act.Heartbeat)
	case machine.SendPulse:
		if t.all {
			t.line(w, a.name, "> pulse", "%+v", act)
		}
	case machine.Remember:
		t.line(w, a.name, "> memory", "req %d %+v", act.Req, act.Memory)
	case machine.Emit:
		t.line(w, a.name, "> emit", "%+v", act.Event)
	case machine.Reply:
		t.line(w, a.name, "> reply", "%d %v", act.ID, act.Err)
	default:
		t.line(w, a.name, "> "+strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", act), "machine.")), "%+v", act)
	}
}

// heartbeat traces a heartbeat if it differs from the node's previous one.
func (t *tracer) heartbeat(w *World, a *simNode, b machine.Heartbeat) {
	if !b.Full && !t.all {
		return
	}
	var sb strings.Builder
	fmt.Fprintf(&sb, "%s %s waits %q", b.Phase, b.Session, strings.Join(b.Waiting, "; "))
	for _, ab := range b.Apps {
		fmt.Fprintf(&sb, " %s{started=%t unable=%s running=%t epoch=%d}", ab.App, ab.Started, ab.Unable, ab.Running, ab.Epoch)
		if ab.Round.ID != 0 {
			fmt.Fprintf(&sb, " round%+v", ab.Round)
		}
	}
	if text := sb.String(); t.all || t.heartbeats[a] != text {
		t.heartbeats[a] = text
		t.line(w, a.name, "> heartbeat", "%d %s", b.N, text)
	}
}

func (t *tracer) applied(w *World, r *request, changed bool) {
	if t.all || r.op != machine.OpRenew {
		t.line(w, r.node.name, "store", "req %d %s %s rev %d new=%t", r.req, r.op, r.outcome, r.rev, changed)
	}
}

func recordText(c policy.Record) string {
	switch {
	case c.Node != nil:
		n := c.Node
		return fmt.Sprintf("%s@%d{%s %s process %s seq %d}", c.Key, c.Rev, n.Session, n.State, n.Process, n.Seq)
	case c.App != nil:
		a := c.App
		return fmt.Sprintf("%s@%d{owner %s %s high %d next %s want %s first %q pinned %t}", c.Key, c.Rev,
			slotText(a.Owner), a.Phase, a.High, slotText(a.Next), a.Want, a.First, a.Pinned)
	case c.Order != nil:
		return fmt.Sprintf("%s@%d{%s serial %d by %s}", c.Key, c.Rev, c.Order.Verb, c.Order.Serial, c.Order.Node)
	case c.Permit != nil:
		return fmt.Sprintf("%s@%d%v", c.Key, c.Rev, c.Permit.Nodes)
	case c.Config != nil:
		return fmt.Sprintf("%s@%d{%s by %s applied %t serial %d, %s distributed %t}",
			c.Key, c.Rev, c.Config.Digest, c.Config.Node, c.Config.Applied, c.Config.Serial, switcher, c.Config.Spec(switcher) != nil)
	}
	return fmt.Sprintf("%s@%d{}", c.Key, c.Rev)
}

func slotText(s policy.Slot) string {
	if s.Empty() {
		return fmt.Sprintf("-(%d)", s.Epoch)
	}
	return fmt.Sprintf("%s/%s@%d/%d/%s", s.Node.Base(), s.Session, s.SRev, s.Epoch, s.Nonce)
}
