package voters

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/node"
)

// State is JetStream as one voter sees it.
type State struct {
	Leader     node.Name   // of the group that keeps the list of streams; empty: there is no quorum
	Members    []node.Name // of that group
	Joining    []node.Name // the members on which JetStream can't place a copy yet
	Up         []node.Name // this voter, and the servers that it is connected to
	Empty      []node.Name // the servers that are up, and have no files of the records
	NewDisks   []node.Name // the servers that have lost their disks, and still lack some copies
	WithQuorum []node.Name // the servers that have just said at their client ports that they see a leader
	Streams    []Stream    // of all accounts
	Partial    bool        // Streams may be out of date: this voter has not had a leader since its start
}

// Stream is a stream or a durable consumer, of the cluster or of an app.
type Stream struct {
	Name     string      // for people
	Own      bool        // the records or the history: each voter must have a copy
	Replicas int         // how many copies its settings ask for
	Placed   []node.Name // the servers that have a copy or are about to get one
	Holders  []node.Name // the servers whose copies count for its majority
	Complete []node.Name // the servers that say that their copy is complete
	Moving   bool        // JetStream is changing the holders
}

// Action is the kind of a Step.
type Action string

// The actions, in the order in which a change needs them.
const (
	Rest     Action = ""         // JetStream matches the roster
	Wait     Action = "wait"     // see Step.Why
	Retreat  Action = "retreat"  // adopt Roster.After, in which Step.Node is the only voter
	Rescue   Action = "rescue"   // let this voter lead JetStream alone, so that it can remove Step.Node
	Fence    Action = "fence"    // make the recovered records safe to use, then write Roster.After
	Resize   Action = "resize"   // give the cluster's own streams one copy for each voter of Roster.Target
	Evacuate Action = "evacuate" // ask JetStream to move all copies away from Step.Node
	Remove   Action = "remove"   // remove Step.Node from JetStream; copies that are still there are lost
	Dismiss  Action = "dismiss"  // write Roster.After, so that Step.Node stops its server
	Refill   Action = "refill"   // ask JetStream to give each stream as many copies as its settings ask for
	Finish   Action = "finish"   // write Roster.After: the change is done
)

// Step is the next thing to do. A step may fail and return no error, so the caller looks at the state again
// after each one.
type Step struct {
	Action Action
	Node   node.Name
	Why    string // what happens, for people
}

// Next returns the next step towards the voters that the roster asks for.
func Next(r Roster, s State) Step {
	want := r.Target()
	leaving := without(s.Members, want)
	lost := without(leaving, s.Up)
	if s.Leader == "" {
		return withoutLeader(r, s)
	}
	// The new voters come first, so that the number of copies never drops without need.
	if absent := without(want, s.Members); len(absent) > 0 && r.Changing() {
		return wait("%s to join", List(absent))
	}
	// Lost voters go before living ones: JetStream would wait for ever to move a copy to a lost voter.
	if len(lost) > 0 {
		if risk := s.AtRisk(lost); len(risk) > 0 && len(s.AtRisk(without(lost, r.Abandoned))) > 0 {
			return wait("%s to come back: without it, data would be lost of %s", List(lost), strings.Join(risk, ", "))
		}
		return Step{Remove, lost[0], fmt.Sprintf("removing %s, which is down", lost[0])}
	}
	if r.Recovering {
		return Step{Action: Fence, Why: "waiting for the old leases to end"}
	}
	if gone := without(without(r.Seated(), want), s.Members); len(gone) > 0 {
		return Step{Dismiss, gone[0], fmt.Sprintf("stopping the server of %s", gone[0])}
	}
	resize := slices.ContainsFunc(s.Streams, func(st Stream) bool { return st.Own && st.Replicas != len(want) })
	if down := without(want, s.Up); len(down) > 0 && (resize || len(leaving) > 0) {
		return wait("%s, which is down", List(down))
	}
	if joining := among(want, s.Joining); len(joining) > 0 && len(leaving) > 0 { // each evacuation would drop a copy instead of moving it
		return wait("%s to join", List(joining))
	}
	// JetStream chooses which copies stay. Resize can only make it keep one on a wanted voter that has one.
	onlyOnLeaving := func(st Stream) bool {
		return st.Own && st.Replicas > len(want) && len(among(leaving, st.Placed)) > 0 && len(among(want, st.Complete)) == 0
	}
	if i := slices.IndexFunc(s.Streams, onlyOnLeaving); i >= 0 {
		if st := s.Streams[i]; len(among(want, st.Placed)) == 0 && !st.Moving && len(st.Holders) > 0 {
			return evacuate(st.Holders[0])
		}
		return wait("a wanted voter to complete its replica of %s", s.Streams[i].Name)
	}
	if resize {
		return Step{Action: Resize, Why: fmt.Sprintf("changing the number of replicas to %d", len(want))}
	}
	if len(leaving) == 0 && !r.Changing() {
		return Step{}
	}
	if why := s.unsettled(leaving); why != "" {
		return wait("%s", why)
	}
	if len(leaving) == 0 {
		up := len(among(want, s.Up))
		if i := slices.IndexFunc(s.Streams, func(st Stream) bool { return len(st.Placed) < min(st.Replicas, up) }); i >= 0 {
			return Step{Action: Refill, Why: "making more replicas of " + s.Streams[i].Name}
		}
		if slices.ContainsFunc(s.Streams, func(st Stream) bool { return st.Own && len(without(want, st.Holders)) > 0 }) {
			return wait("each voter to get a replica of the records")
		}
		return Step{Action: Finish, Why: "finishing"}
	}
	// JetStream reports success even if it has moved nothing. So only the streams show that a voter is empty.
	n := leaving[0]
	if slices.ContainsFunc(s.Streams, func(st Stream) bool { return slices.Contains(st.Placed, n) }) {
		return evacuate(n)
	}
	return Step{Remove, n, fmt.Sprintf("removing %s", n)}
}

// withoutLeader usually waits. But during a change from or to a single voter, JetStream has two members
// for a moment, and needs both. The member that is down can't decide anything alone. So the other one
// may continue without it, if it has all streams.
func withoutLeader(r Roster, s State) Step {
	up, down := among(s.Members, s.Up), without(s.Members, s.Up)
	elsewhere := func(st Stream) bool { return !slices.Equal(st.Placed, up) }
	// A new voter sees two members too, and its list of streams may still be empty or old.
	hasAll := !s.Partial && len(s.Streams) > 0 && len(among(up, s.Empty)) == 0 && !slices.ContainsFunc(s.Streams, elsewhere)
	switch {
	case len(up) != 1 || len(down) != 1 || !r.Changing() || r.Recovering || !hasAll:
		return wait("a majority of the voters")
	case len(r.Seats) > 1:
		return Step{Retreat, up[0], fmt.Sprintf("%s went down during the change of the voters: %s continues as the only voter", down[0], up[0])}
	case len(s.Up) > 1: // a server that joins during a rescue would let the rescue last for minutes
		return wait("%s to stop its server", List(without(s.Up, up)))
	}
	return Step{Rescue, down[0], fmt.Sprintf("removing %s, which is down", down[0])}
}

func evacuate(n node.Name) Step {
	return Step{Evacuate, n, fmt.Sprintf("moving the replicas away from %s", n)}
}

func wait(format string, args ...any) Step {
	return Step{Action: Wait, Why: "waiting for " + fmt.Sprintf(format, args...)}
}

// After returns the roster to write for the steps Retreat, Fence, Dismiss and Finish.
func (r Roster) After(step Step) Roster {
	switch step.Action {
	case Retreat:
		r.Era, r.Want, r.Abandoned = r.Era+1, []node.Name{step.Node}, without(r.Seated(), []node.Name{step.Node})
		r = r.dismiss(r.Abandoned...)
	case Fence:
		r.Recovering = false
	case Dismiss:
		r = r.dismiss(step.Node)
	case Finish:
		r.Voters, r.Replicas, r.Want, r.Abandoned = r.Want, len(r.Want), nil, nil
		r = r.noteAlone()
	}
	return r
}

// unsettled names a copy that a living server is still making, or returns "". It ignores the copy of a leaving
// voter if a majority of the holders is complete: that voter may leave because its disk is bad.
func (s State) unsettled(leaving []node.Name) string {
	for _, st := range s.Streams {
		down := without(st.Placed, s.Up)
		behind := without(without(st.Placed, down), st.Complete)
		if 2*len(among(st.Holders, st.Complete)) > len(st.Holders) {
			behind = without(behind, leaving)
		}
		if len(behind) > 0 {
			return fmt.Sprintf("%s to complete its replica of %s", List(behind), st.Name)
		}
		if st.Moving && len(down) == 0 {
			return st.Name + " to move"
		}
	}
	return ""
}

// AtRisk names the streams that may lose acknowledged writes if the lost servers are removed. A majority
// of a stream's holders has each such write. So the stream is safe only if at least half of its holders are up,
// and still have their copies.
func (s State) AtRisk(lost []node.Name) (names []string) {
	for _, st := range s.Streams {
		left := without(among(st.Holders, s.Up), without(s.NewDisks, st.Complete))
		if st.Moving { // a new holder may have the log, but not yet the messages
			left = among(left, st.Complete)
		}
		if affected := len(without(st.Holders, lost)) < len(st.Holders); affected && 2*len(left) < len(st.Holders) {
			names = append(names, st.Name)
		}
	}
	return few(names)
}

// few shortens a list of streams. An app can create any number of them, and a reply must fit into one message. Each
// app stays in the list, so that one app can't hide the loss of another.
func few(names []string) (shown []string) {
	const shownMax, perAppMax = 20, 3
	if len(names) <= shownMax {
		return names
	}
	var owners []string
	count := map[string]int{}
	for _, name := range names {
		owner := "the cluster"
		if i := strings.LastIndex(name, " of "); i >= 0 { // the names of streams have no spaces
			owner = name[i+len(" of "):]
		}
		if count[owner]++; count[owner] <= perAppMax {
			shown = append(shown, name)
		} else if count[owner] == perAppMax+1 {
			owners = append(owners, owner)
		}
	}
	for _, owner := range owners {
		shown = append(shown, fmt.Sprintf("%d more of %s", count[owner]-perAppMax, owner))
	}
	return shown
}
