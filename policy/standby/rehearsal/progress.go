package rehearsal

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

// How does the app fare on a node?

const (
	// SteadyFor is how long the app must stay healthy on a standby. Without a ready check, even a program that is about to
	// give up has started: nginx tries a port that is taken for 2.5 s.
	SteadyFor = 5 * time.Second

	// HealthMax limits the wait for a health check that neither passes nor ends the app.
	HealthMax = 5 * time.Minute
)

// Leg is one move of a group.
type Leg struct {
	Group   []policy.App
	To      node.Name
	After   policy.Epoch // of the first member before the move
	Checked []policy.App // the members that have a health check on that node
}

// State says how far a Leg has come.
type State int

// The states.
const (
	Waiting   State = iota // the node has not claimed the app
	Starting               // some member is not healthy yet
	Healthy                // all members run, and have passed their health checks
	Elsewhere              // the app is leaving the node or has left it, or another node has got it
	Stopped                // somebody has stopped the app
)

// State judges a status.
func (l Leg) State(d *status.Document) State {
	switch head := d.FindApp(l.Group[0]); {
	case head == nil || head.State == status.AppStopped || head.Order.Is(policy.OrderStop):
		return Stopped
	case head.Epoch <= l.After:
		return Waiting
	case head.Node != l.To || head.Next != "" && head.Next != l.To:
		return Elsewhere
	case l.Unwell(d) != "":
		return Starting
	}
	return Healthy
}

// IsOnThirdNode reports whether the owner is neither the leg's node, nor the node whose status this is.
func (l Leg) IsOnThirdNode(d *status.Document) bool {
	head := d.FindApp(l.Group[0])
	return head != nil && !slices.Contains([]node.Name{"", l.To, d.Node}, head.Node)
}

// Unwell says which member is not healthy on the node, or returns "".
func (l Leg) Unwell(d *status.Document) string {
	for _, name := range l.Group {
		switch a := d.FindApp(name); {
		case a == nil || a.State != status.AppRunning || a.Node != l.To || a.Next != "":
			return fmt.Sprintf("%s does not run there", name)
		case a.Check != "" || !a.Healthy && slices.Contains(l.Checked, name):
			return fmt.Sprintf("%s is not healthy: %s", name, cmp.Or(a.Check, "its health check has no result"))
		}
	}
	if a := Unannounced(d, l.Group, l.To); a != nil {
		why := cmp.Or(a.AnnounceError, "it has not ended")
		return fmt.Sprintf("the command announce of %s has not succeeded: %s", a.Name, status.OneLine(why))
	}
	return ""
}

// IsHopeless reports whether the node has given up the wait for a member's key "announce".
func (l Leg) IsHopeless(d *status.Document) bool {
	a := Unannounced(d, l.Group, l.To)
	return a != nil && a.Announce == policy.AnnounceOverdue && l.State(d) == Starting
}

// Unannounced returns a member whose clients have not yet been pointed at this owner, or nil. One that is overdue comes first.
func Unannounced(d *status.Document, group []policy.App, owner node.Name) (found *status.App) {
	for _, name := range group {
		a := d.FindApp(name)
		if a == nil || a.Node != owner || !a.Announce.IsAwaited() {
			continue
		}
		if found == nil || a.Announce == policy.AnnounceOverdue {
			found = a
		}
	}
	return found
}

// WhyLeft says why the app is no longer on the node. It is empty if the node has not failed, so somebody has moved the app.
func (l Leg) WhyLeft(d *status.Document) string {
	head := d.FindApp(l.Group[0])
	if head == nil {
		return ""
	}
	switch c := head.Candidate(l.To); c.Standing {
	case status.StandingFailed:
		return status.OneLine(c.Error)
	case status.StandingDrained: // the heartbeats of a drained node hide its failure
		for _, name := range l.Group {
			if a := d.FindApp(name); a != nil && a.LastExit != nil && a.LastExit.Node == l.To && (name != head.Name || a.LastExit.Epoch > l.After) {
				return status.OneLine(a.LastExit.Reason)
			}
		}
		return ""
	case status.StandingDenied, status.StandingUnstarted:
		return ""
	default:
		if !c.Standing.Unable() {
			return ""
		}
		return "the app has left the node: " + status.OneLine(strings.TrimPrefix(explain.CandidateSentence(c), string(l.To)+": "))
	}
}

// Ports has what the other nodes have found at the endpoints of a group.
type Ports map[policy.App]standby.Sight

// Add notes the attempt of one node.
func (p Ports) Add(n node.Name, c Connections) {
	for _, app := range slices.Sorted(maps.Keys(c.Apps)) {
		if p[app] == nil {
			p[app] = standby.Sight{}
		}
		p[app][n] = c.Apps[app]
	}
}

// NoEndpoints is the note for a group to which no node connects.
const NoEndpoints = "no port was tested from outside: that needs a floating_ip and an http or tcp check in one app"

// Judge puts the endpoints into the row, and returns those that fail the standby. before is the attempt under the old owner.
func (p Ports) Judge(row *Row, group []policy.App, before Ports, recordOf func(policy.App) standby.Record, listed []node.Name) (lost []standby.Port) {
	row.Reached, row.Untested = nil, nil
	for _, app := range group {
		record := recordOf(app)
		for _, n := range slices.Sorted(maps.Keys(before[app])) { // the store may not have these yet
			record = record.WithReached(n, before[app][n])
		}
		lostHere := record.Lost(p[app], row.Node, listed)
		for _, port := range p[app].Merge() {
			if port.Error == "" {
				row.Reached = append(row.Reached, port.Address)
			} else if !slices.Contains(lostHere, port) {
				row.Untested = append(row.Untested, port.Address)
			}
		}
		lost = append(lost, lostHere...)
	}
	return lost
}

// Witnesses returns the nodes that try to connect while the app is on a node: first those of its list.
func Witnesses(d *status.Document, listed []node.Name, owner node.Name) (nodes []node.Name) {
	const witnessesMax = 8
	for _, n := range slices.Concat([]node.Name{d.Node}, listed, d.NodesWhere(func(n status.Node) bool { return !n.Hidden })) {
		if n != owner && d.FindNode(n).State == status.NodeUp && !slices.Contains(nodes, n) && len(nodes) < witnessesMax {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
