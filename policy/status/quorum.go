package status

import (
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
	if q.OK {
		return ""
	}
	text, advice := q.problem()
	return text + ". " + advice
}

func (q Quorum) problem() (text, advice string) {
	lacking := q.Needed() - len(q.Up)
	switch down := q.Down(); {
	case len(q.LostDisks) > 0:
		return "no quorum: " + q.WithoutData(), q.AdviceForLostDisks()
	case q.Stall != nil && !q.lost():
		disks := "the voters"
		if q.Mode == External {
			disks = "the NATS servers"
		}
		effect := "Nothing can start or move"
		if q.Stall.LeftMS > 0 {
			effect = fmt.Sprintf("Apps run on for another %d s, but nothing can start or move. Stop no node", q.Stall.LeftMS/1000)
		}
		return fmt.Sprintf("no quorum: the store has not answered for %d s. %s", q.Stall.ForMS/1000, effect), "Check the disks of " + disks
	case q.Mode == External:
		return "no quorum: JetStream on the external NATS does not answer", "Run: regent doctor"
	case len(q.Voters) == 0:
		return "no quorum", "Run: regent doctor"
	case lacking <= 0 && len(down) > 0:
		return fmt.Sprintf("no quorum: %s, but no leader answers yet. All voters are needed at the very first boot, and after a voter has lost its disk", q.Count()), "Start " + Join(down, " and ")
	case lacking <= 0:
		return fmt.Sprintf("no quorum: %s, but no leader answers yet", q.Count()), "If this lasts, run: regent doctor"
	case q.FirstBoot:
		return fmt.Sprintf("no quorum: %s. All voters are needed at the very first boot", q.Count()), "Start " + Join(down, " and ")
	case lacking == 1:
		return "no quorum: " + q.shortage(), "Start " + Join(down, " or ")
	default:
		return "no quorum: " + q.shortage(), fmt.Sprintf("Start %d of %s", lacking, Join(down, ", "))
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

// isWeakened reports whether voters are down while there is still a quorum.
func (q Quorum) isWeakened() bool {
	return q.OK && len(q.Down()) > 0 && len(q.Up) >= q.Needed() // a node that has just booted has not heard all voters yet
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

// blockWithoutQuorum shows failovers as blocked as soon as too few voters are up. The state machine
// notices that only when its lease has run out.
func (d *Document) blockWithoutQuorum() {
	for i := range d.Apps {
		if a := &d.Apps[i]; d.Quorum.lost() && (a.State == AppFailingOver || a.State == AppBlocked && a.Cause == CauseStore) {
			a.State, a.Cause, a.FailoverAt, a.Error = AppBlocked, CauseStore, 0, d.Quorum.Problem()
		}
	}
}
