package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble/fault"
	"github.com/regent/regent/policy/voters/replica"
)

// Mode says which servers keep the records.
type Mode string

// The modes.
const (
	Embedded Mode = "embedded" // inside the nodes
	External Mode = "external" // an external NATS
)

// Quorum is the state of the store.
type Quorum struct {
	OK      bool   `json:"ok"`
	Servers int    `json:"servers"` // servers with a replica of the records
	Leader  string `json:"leader"`  // server name; for an embedded server, the node's name
	Mode    Mode   `json:"mode"`

	// Voters names all voters, and Up those that this node reaches now. Both are sorted. They are empty
	// on an external NATS.
	Voters []node.Name `json:"voters,omitempty"`
	Up     []node.Name `json:"up,omitempty"`

	// FirstBoot is set while this node has never seen the cluster. A new cluster needs all its voters.
	FirstBoot bool `json:"first_boot,omitempty"`

	// LostDisks names the voters that run without their data, if no majority has its data.
	LostDisks []node.Name `json:"lost_disks,omitempty"`

	// GivenUp names the former voters that "regent recover" has given up, until they have joined again.
	GivenUp []node.Name `json:"given_up,omitempty"`

	// Behind says why this node's own copy of the records is incomplete. Until it is complete,
	// don't stop another voter. Empty: it is complete, or this node runs no server.
	Behind string `json:"behind,omitempty"`

	// Faults are the replicas that have been dead or behind for a while.
	Faults []replica.Fault `json:"replica_faults,omitempty"`

	// Room is how many external servers could hold a replica. The node counts them only if there are too few replicas.
	Room int `json:"room,omitempty"`

	// Stall is set while the store does not answer the renewals of this node, whose lease still lasts.
	Stall *Stall `json:"stall,omitempty"`
}

// Stall describes a store that takes no writes. Apps run on meanwhile, but nothing can start or move.
type Stall struct {
	ForMS  int64 `json:"for_ms"`
	LeftMS int64 `json:"left_ms"` // if the stall lasts this much longer, the node freezes or kills its apps; 0: it has done so
}

// Needed returns how many voters must be up for a quorum.
func (q Quorum) Needed() int { return len(q.Voters)/2 + 1 }

// Down returns the voters that are not up.
func (q Quorum) Down() []node.Name { return Except(q.Voters, q.Up) }

// Count returns words such as "1 of 3 voters is up".
func (q Quorum) Count() string {
	return fmt.Sprintf("%d of %s %s up", len(q.Up), Counted(len(q.Voters), "voter"), IsOrAre(len(q.Up)))
}

// Problem says why there is no quorum, and what to do. It is empty if there is a quorum.
func (q Quorum) Problem() string {
	if q.OK {
		return ""
	}
	text, advice := q.ProblemAndAdvice()
	return text + ". " + advice
}

func (q Quorum) ProblemAndAdvice() (text, advice string) {
	lacking := q.Needed() - len(q.Up)
	switch down := q.Down(); {
	case len(q.LostDisks) > 0:
		return "no quorum: " + q.WithoutData(), q.AdviceForLostDisks()
	case q.Stall != nil && !q.IsLost():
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
	return fmt.Sprintf("%s, %d %s needed", q.Count(), q.Needed(), IsOrAre(q.Needed()))
}

func IsOrAre(n int) string {
	if n == 1 {
		return "is"
	}
	return "are"
}

// Except returns the nodes of all that are not in some.
func Except(all, some []node.Name) []node.Name {
	return slices.DeleteFunc(slices.Clone(all), func(n node.Name) bool { return slices.Contains(some, n) })
}

// IsLost reports whether too few voters are up. A mere election is no loss.
func (q Quorum) IsLost() bool { return !q.OK && len(q.Voters) > 0 && len(q.Up) < q.Needed() }

// HasStore reports whether the node that made a status reaches the store, and so can speak for the cluster.
func (d *Document) HasStore() bool { return d.Quorum.OK && d.WaitFault != fault.NoStore }

// MayGetStoreSoon reports whether the node may lack the store only for an election, or because it has just booted.
// Voters that seem down prove nothing: a new node has not heard them yet.
func (d *Document) MayGetStoreSoon() bool {
	return !d.HasStore() && len(d.Quorum.LostDisks) == 0 && d.Quorum.Stall == nil
}

// IsWeakened reports whether voters are down while there is still a quorum.
func (q Quorum) IsWeakened() bool {
	return q.OK && len(q.Down()) > 0 && len(q.Up) >= q.Needed() // a node that has just booted has not heard all voters yet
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
	for _, n := range Except(q.Voters, q.LostDisks) {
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
	for _, n := range Except(d.NeededNodes(), d.Quorum.Down()) {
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

// WaitsForStore begins each text of Document.Waiting that is about a store that does not answer.
const WaitsForStore = "the store"

// blockWithoutQuorum shows failovers as blocked as soon as too few voters are up. The state machine
// notices that only when its lease has run out.
func (d *Document) blockWithoutQuorum() {
	for i := range d.Apps {
		if a := &d.Apps[i]; d.Quorum.IsLost() && (a.State == AppFailingOver || a.State == AppBlocked && a.Cause == CauseStore) {
			a.State, a.Cause, a.FailoverAt, a.Error = AppBlocked, CauseStore, 0, d.Quorum.Problem()
		}
	}
}
