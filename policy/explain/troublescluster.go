package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// What is wrong with the cluster and its nodes?

func (f *finder) quorum() {
	q := f.Quorum
	if !q.OK {
		t := trouble.Trouble{Kind: trouble.NoQuorum, Steps: quorumSteps(q)}
		t.Text, t.Advice = q.ProblemAndAdvice()
		t.Diagnosis = fmt.Sprintf("%s sees %s", f.Node, t.Text)
		f.add(t)
	}
	if !q.IsWeakened() {
		return
	}
	var states []string
	for _, n := range q.Down() {
		states = append(states, "voter "+f.absence(n))
	}
	t := trouble.Trouble{
		Kind: trouble.VotersDown, Text: q.Count(), Advice: "Start " + status.Join(q.Down(), " and "),
		Diagnosis: strings.Join(states, ", "),
		Steps:     trouble.ToStartNodes(q.Down()...) + ". If the machine is lost for good, see: regent voters --help",
	}
	if len(q.Up) == q.Needed() {
		t.Advice += ". If one more voter goes down, all distributed apps stop"
		t.Diagnosis += ". If one more voter goes down, all apps stop"
	}
	f.add(t)
}

// quorumSteps returns the trouble.Trouble.Steps of a lost quorum.
func quorumSteps(q status.Quorum) string {
	switch {
	case len(q.LostDisks) > 0, q.Stall != nil && !q.IsLost():
		return ""
	case len(q.Down()) > 0:
		return trouble.ToStartNodes(q.Down()...)
	case q.Mode == status.External:
		return "start the NATS servers that are down. To see them, run: nats server report jetstream"
	}
	return "a majority of the voters must run, reach one another and have free disk space. See: regent status"
}

func (f *finder) absence(n node.Name) string {
	if f.Suspects(n) {
		return fmt.Sprintf("%s does not answer", n)
	}
	return fmt.Sprintf("%s is down", n)
}

func (f *finder) absentNodes() {
	q, needed := f.Quorum, f.NeededNodes()
	for _, n := range f.KnownNodes() {
		isNeeded := slices.Contains(needed, n.Name)
		toForget := "If the machine is lost for good, run: regent forget " + string(n.Name)
		t := trouble.Trouble{Kind: trouble.NodeDown, Node: n.Name, Text: f.absence(n.Name), Advice: "Start regent there", Steps: trouble.ToStartNodes(n.Name)}
		if !slices.Contains(q.Voters, n.Name) {
			t.Steps += ". " + toForget
		}
		switch {
		case n.State == status.NodeUp, !isNeeded && (n.State == status.NodeLeft || f.FindNode(n.Name).Name == ""):
			continue
		case n.State == status.NodeSyncing:
			t.Kind, t.Steps = trouble.NodeStarting, ""
			t.Text = fmt.Sprintf("%s is starting: it waits for other nodes", n.Name)
			t.Advice = "To see for which, run: regent doctor --on " + string(n.Name)
			if !isNeeded {
				t.Kind = trouble.SpareDown
			}
		case n.State != status.NodeSuspect && slices.Contains(q.GivenUp, n.Name):
			t.Kind, t.Advice, t.Steps = trouble.GivenUp, EmptyItFirst, EmptyItFirst+". "+toForget
			t.Text += ", and a recovery has given it up"
		case !isNeeded:
			t.Kind = trouble.SpareDown
			t.Advice += ". " + toForget
		case n.State == status.NodeSuspect:
			t.Advice = "If it is down, start regent there"
			t.Steps = "check its network. On machine " + n.Name.Host() + ", run: systemctl status regent"
		}
		t.Implied = t.Kind == trouble.NodeDown && slices.Contains(q.Down(), n.Name) && (q.IsWeakened() || q.IsLost())
		f.add(t)
	}
}

func (f *finder) machines() {
	for _, n := range f.Nodes {
		if n.BadDisk {
			advice := "Check whether its disk is full"
			if slices.Contains(f.Quorum.Voters, n.Name) {
				advice += ". Until it can write, it doesn't count for the quorum"
			}
			f.add(trouble.Trouble{Kind: trouble.BadDisk, Node: n.Name, Text: fmt.Sprintf("%s can't write to its data directory", n.Name), Advice: advice})
		}
		if n.CalmAt != 0 {
			f.add(trouble.Trouble{
				Kind: trouble.NodeFlaps, Node: n.Name,
				Text:   fmt.Sprintf("%s keeps failing: it was lost %d times in a short time", n.Name, n.Failures),
				Advice: fmt.Sprintf("Check its network, its power and its log. This ends at %s if the node stays up, or when you restart regent there", f.TimeText(n.CalmAt)),
			})
		}
		if n.WardenFails {
			f.add(trouble.Trouble{
				Kind: trouble.WardenFails, Node: n.Name,
				Text:      fmt.Sprintf("the warden of %s keeps failing. %s", n.Name, WithoutWarden),
				Advice:    "See the log of the node",
				Diagnosis: fmt.Sprintf("keeps failing on %s. %s", n.Name, WithoutWarden),
				Steps:     "the node's log has the cause. With systemd, run there: journalctl -u regent -g warden",
			})
		}
	}
}

// waits adds what only the node that has made the document knows about itself.
func (f *finder) waits() {
	q := f.Quorum
	waitsFor := func(what string) {
		f.add(trouble.Trouble{Kind: trouble.NodeWaits, Node: f.Node, Text: fmt.Sprintf("%s waits for %s", f.Node, what)})
	}
	explained := !q.OK && len(q.Down()) > 0 || q.Stall != nil // the store's own error would add nothing
	for i, what := range f.Waiting {
		forStore := i == len(f.Waiting)-1 && f.WaitFault == fault.NoStore
		if !explained || !forStore {
			waitsFor(what)
		}
	}
	for _, n := range status.Except(f.WaitingFor, q.Down()) {
		if !quotes(strings.Join(f.Waiting, " "), string(n)) {
			waitsFor(string(n))
		}
	}
	if q.OK && q.Behind != "" {
		f.add(trouble.Trouble{
			Kind: trouble.RecordsBehind, Node: f.Node,
			Text:      "this node's replica of the records is incomplete: " + q.Behind,
			Advice:    "That is normal for some seconds after an election or a restart. If it lasts, run: regent doctor",
			Diagnosis: fmt.Sprintf("incomplete: %s: %s", f.Node, q.Behind),
			Steps:     trouble.ToAwaitCopies,
		})
	}
}

// orders reminds of pauses and drains, because people forget to end them.
func (f *finder) orders() {
	for _, p := range f.Pauses {
		f.add(trouble.Trouble{Kind: trouble.Paused, App: policy.App(p.Order.Name), Text: pauseText(p, f.Zone), Advice: pauseAdvice(p)})
	}
	for _, n := range f.Nodes {
		if n.Drain != nil {
			f.add(trouble.Trouble{Kind: trouble.Drained, Node: n.Name, Text: n.Drain.Sentence(f.Zone), Advice: "To end that, run: regent undrain " + string(n.Name)})
		}
	}
}

func (f *finder) files() {
	for _, p := range f.Files {
		t := trouble.Trouble{Kind: trouble.FilesDiffer, Text: p.Text, Advice: p.Hint}
		if isMistake(p) {
			t.Kind = trouble.FilesWrong
		}
		f.addForEach(p.Nodes, t)
	}
}

func (f *finder) leases() {
	for _, n := range f.Nodes {
		if n.LeaseReason == "" || n.ShortIsDefault {
			continue
		}
		f.add(trouble.Trouble{
			Kind: trouble.LongLease, Node: n.Name, Text: WhyLongLease(f.Document, n),
			Advice: "Remove the cause, or plan for the longer failover",
			Steps:  `remove the cause, or plan for the longer failover. See "Which lease do I need?" in the manual`,
		})
	}
}

// WhyLongLease explains the LeaseReason of a node. All nodes that have the same one get the same sentence.
func WhyLongLease(d *status.Document, n status.Node) string {
	alike := d.NodesWhere(func(o status.Node) bool {
		return o.LeaseReason == n.LeaseReason && o.LeaseMS == n.LeaseMS && o.ShortLeaseMS == n.ShortLeaseMS
	})
	short := time.Duration(n.ShortLeaseMS) * time.Millisecond
	return fmt.Sprintf("the lease of %s is %v, not %v: %s", status.Join(alike, ", "), leaseOf(d, n.Name), short, n.LeaseReason)
}

func (f *finder) versions() {
	runs := map[string][]node.Name{}
	for _, n := range f.Nodes {
		if n.State.Alive() && (n.Version != "" || len(f.Quorum.LostDisks) == 0) { // a refused route carries no heartbeats
			runs[n.Version] = append(runs[n.Version], n.Name)
		}
	}
	if len(runs) < 2 {
		return
	}
	var texts []string
	for _, v := range slices.Sorted(maps.Keys(runs)) {
		texts = append(texts, cmp.Or(v, "an unknown version")+" on "+status.ListOf(runs[v]))
	}
	f.add(trouble.Trouble{
		Kind:   trouble.Versions,
		Text:   fmt.Sprintf("the nodes run %d different versions: %s", len(runs), strings.Join(texts, "; ")),
		Advice: "Finish the upgrade, one node at a time",
		Steps:  "finish the upgrade, one node at a time. Install the new program, then run on that machine: systemctl restart regent",
	})
}

// badDisks returns the nodes that can't write to their data directory.
func badDisks(d *status.Document) []node.Name {
	return d.NodesWhere(func(n status.Node) bool { return n.BadDisk })
}

// EmptyItFirst is the advice for a node of Quorum.GivenUp.
const EmptyItFirst = "Empty its data directory before you start it: with its old data it can form a second cluster"

// WithoutWarden says what is not protected if a node's warden fails.
const WithoutWarden = "If the node dies or hangs, processes of its apps may live on, and failover waits for the end of its lease"
