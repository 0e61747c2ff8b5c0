package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/node"
)

// Needed returns how many voters must be up for a quorum.
func (q Quorum) Needed() int { return len(q.Voters)/2 + 1 }

// Down returns the voters that are not up.
func (q Quorum) Down() []node.Name { return except(q.Voters, q.Up) }

// Count returns words such as "1 of 3 voters is up".
func (q Quorum) Count() string {
	return fmt.Sprintf("%d of %s %s up", len(q.Up), Counted(len(q.Voters), "voter"), isOrAre(len(q.Up)))
}

// Problem says why there is no quorum, and what to do. It is empty if there is a quorum.
func (q Quorum) Problem() string {
	lacking := q.Needed() - len(q.Up)
	switch down := q.Down(); {
	case q.OK:
		return ""
	case len(q.LostDisks) > 0:
		return "no quorum: " + q.WithoutData() + ". " + q.AdviceForLostDisks()
	case q.Stall != nil && !q.lost():
		disks := "the voters"
		if q.Mode == External {
			disks = "the NATS servers"
		}
		effect := "Nothing can start or move"
		if q.Stall.LeftMS > 0 {
			effect = fmt.Sprintf("Apps run on for another %d s, but nothing can start or move. Stop no node", q.Stall.LeftMS/1000)
		}
		return fmt.Sprintf("no quorum: the store has not answered for %d s. %s. Check the disks of %s", q.Stall.ForMS/1000, effect, disks)
	case q.Mode == External:
		return "no quorum: JetStream on the external NATS does not answer. Run: regent doctor"
	case len(q.Voters) == 0:
		return "no quorum. Run: regent doctor"
	case lacking <= 0 && len(down) > 0:
		return fmt.Sprintf("no quorum: %s, but no leader answers yet. All voters are needed at the very first boot, and after a voter has lost its disk. Start %s", q.Count(), Join(down, " and "))
	case lacking <= 0:
		return fmt.Sprintf("no quorum: %s, but no leader answers yet. If this lasts, run: regent doctor", q.Count())
	case q.FirstBoot:
		return fmt.Sprintf("no quorum: %s. All voters are needed at the very first boot. Start %s", q.Count(), Join(down, " and "))
	case lacking == 1:
		return fmt.Sprintf("no quorum: %s. Start %s", q.shortage(), Join(down, " or "))
	default:
		return fmt.Sprintf("no quorum: %s. Start %d of %s", q.shortage(), lacking, Join(down, ", "))
	}
}

func (q Quorum) shortage() string {
	return fmt.Sprintf("%s, %d %s needed", q.Count(), q.Needed(), isOrAre(q.Needed()))
}

func isOrAre(n int) string {
	if n == 1 {
		return "is"
	}
	return "are"
}

// except returns the nodes of all that are not in some.
func except(all, some []node.Name) []node.Name {
	return slices.DeleteFunc(slices.Clone(all), func(n node.Name) bool { return slices.Contains(some, n) })
}

// lost reports whether too few voters are up. A mere election is no loss.
func (q Quorum) lost() bool { return !q.OK && len(q.Voters) > 0 && len(q.Up) < q.Needed() }

// warning says which voters are down while there is still a quorum; empty: none.
func (q Quorum) warning() string {
	down := q.Down()
	if !q.OK || len(down) == 0 || len(q.Up) < q.Needed() { // a node that has just booted has not heard all voters yet
		return ""
	}
	text := fmt.Sprintf("%s. Start %s", q.Count(), Join(down, " and "))
	if len(q.Up) == q.Needed() {
		text += ". If one more voter goes down, all distributed apps stop"
	}
	return text
}

// badDisks returns the nodes that can't write to their data directory.
func (d *Document) badDisks() []node.Name {
	return d.NodesWhere(func(n Node) bool { return n.BadDisk })
}

// AdviceForLostDisks says what to do if Quorum.LostDisks is set.
func (q Quorum) AdviceForLostDisks() string {
	advice := "If a disk is only not mounted, stop that node, mount the disk, and start the node again. "
	if len(q.Voters)-len(q.LostDisks) >= q.Needed() {
		advice = "Start " + Join(q.Down(), " and ") + ". " + advice
	}
	return advice + "If the data of most voters is lost for good, run: regent recover"
}

// WithoutData describes the voters if Quorum.LostDisks is set.
func (q Quorum) WithoutData() string {
	sentences := []string{Join(q.LostDisks, " and ") + " run without their data"}
	if len(q.LostDisks) == 1 {
		sentences[0] = fmt.Sprintf("%s runs without its data", q.LostDisks[0])
	}
	for _, n := range except(q.Voters, q.LostDisks) {
		if slices.Contains(q.Up, n) {
			sentences = append(sentences, fmt.Sprintf("%s runs, and has its data", n))
		} else {
			sentences = append(sentences, fmt.Sprintf("%s is down", n))
		}
	}
	return strings.Join(sentences, ". ")
}

// showLostDisks corrects what a node gets wrong while voters refuse routes. It hears no heartbeats of some nodes
// that run. And without the records, it doesn't know whether an app is stopped.
func (d *Document) showLostDisks() {
	for _, n := range except(d.neededNodes(), d.Quorum.Down()) {
		state := NodeSuspect // it may use a server that this node has no route to
		if slices.Contains(d.Quorum.Up, n) {
			state = NodeUp
		}
		if i := slices.IndexFunc(d.Nodes, func(o Node) bool { return o.Name == n }); i < 0 {
			d.Nodes = append(d.Nodes, Node{Name: n, State: state})
		} else if state == NodeUp && !d.Nodes[i].State.Alive() {
			d.Nodes[i] = Node{Name: n, State: state}
		}
	}
	for i := range d.Apps {
		a := &d.Apps[i]
		for j, c := range a.Candidates {
			if c.Standing == StandingAbsent && slices.Contains(d.Quorum.Up, c.Node) {
				a.Candidates[j].Standing = StandingNoRecords
			}
		}
		if !a.Local() && a.Node == "" && a.Epoch == 0 && a.Order == nil {
			a.State, a.Cause, a.Error = AppBlocked, CauseStore, d.Quorum.Problem()
		}
	}
}

// EmptyItFirst is the advice for a node of Quorum.GivenUp.
const EmptyItFirst = "Empty its data directory before you start it: with its old data it can form a second cluster"

// WaitsForStore begins each text of Document.Waiting that is about a store that does not answer.
const WaitsForStore = "the store"

// WithoutWarden says what is not protected if a node's warden fails.
const WithoutWarden = "If the node dies or hangs, processes of its apps may live on, and failover waits for the end of its lease"

// Notices returns what is wrong with the quorum, and what the reporting node waits for.
func (d *Document) Notices() (lines []string) {
	q := d.Quorum
	if text := cmp.Or(q.Problem(), q.warning()); text != "" {
		lines = append(lines, text)
	}
	for _, n := range q.GivenUp {
		if d.nodeState(n) == NodeDown && (slices.Contains(d.neededNodes(), n) || slices.ContainsFunc(d.Nodes, func(o Node) bool { return o.Name == n })) {
			lines = append(lines, fmt.Sprintf("%s is down, and a recovery has given it up. %s", n, EmptyItFirst))
		}
	}
	for _, n := range d.badDisks() {
		text := fmt.Sprintf("%s can't write to its data directory. Check whether its disk is full", n)
		if slices.Contains(q.Voters, n) {
			text += ". Until it can write, it doesn't count for the quorum"
		}
		lines = append(lines, text)
	}
	for _, n := range d.NodesWhere(func(n Node) bool { return n.WardenFails }) {
		lines = append(lines, fmt.Sprintf("the warden of %s keeps failing. %s. See the log of the node", n, WithoutWarden))
	}
	lines = append(lines, d.RemarkLines(func(_ Node, r Remark) bool { return r.IsTrouble() && r.Kind != RemarkUnreleased })...)
	explained := !q.OK && len(q.Down()) > 0 || q.Stall != nil // the store's own error would add nothing
	for _, what := range d.Waiting {
		if !explained || !strings.HasPrefix(what, WaitsForStore) {
			lines = append(lines, OneLine(fmt.Sprintf("%s waits for %s", d.Node, what)))
		}
	}
	for _, n := range except(d.WaitingFor, q.Down()) {
		if !strings.Contains(strings.Join(d.Waiting, " "), string(n)) {
			lines = append(lines, OneLine(fmt.Sprintf("%s waits for %s", d.Node, n)))
		}
	}
	if q.OK && q.Behind != "" {
		lines = append(lines, "this node's copy of the records is incomplete: "+OneLine(q.Behind)+". That is normal for some seconds after an election or a restart. If it lasts, run: regent doctor")
	}
	return lines
}

// blockWithoutQuorum shows failovers as blocked as soon as too few voters are up. The state machine
// notices that only when its lease has run out.
func (d *Document) blockWithoutQuorum() {
	for i := range d.Apps {
		if a := &d.Apps[i]; d.Quorum.lost() && (a.State == AppFailingOver || a.State == AppBlocked && a.Cause == CauseStore) {
			a.State, a.Cause, a.FailoverAt, a.Error = AppBlocked, CauseStore, 0, d.Quorum.Problem()
		}
	}
}
