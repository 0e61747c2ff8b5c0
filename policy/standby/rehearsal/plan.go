package rehearsal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// May the app be rehearsed, and on which nodes?

// Standbys returns the nodes of the app's list other than its owner, best first.
func Standbys(a *status.App) []node.Name {
	return slices.DeleteFunc(slices.Concat(a.Nodes...), func(n node.Name) bool { return n == a.Node })
}

// Order returns the standbys in the order of their rehearsals. Those with an Aftermath come last, and the best at the very end,
// because each may take the app when it has passed.
func Order(a *status.App) []node.Name {
	var first, last []node.Name
	for _, n := range Standbys(a) {
		if Aftermath(a, n) == nil {
			first = append(first, n)
		} else {
			last = slices.Insert(last, 0, n)
		}
	}
	return append(first, last...)
}

// Refusal returns why no rehearsal may begin now, or "". The app must run well, and must be able to return. on may be empty.
func Refusal(d *status.Document, a *status.App, on node.Name) string {
	switch {
	case !d.Quorum.OK:
		return d.Quorum.Problem()
	case a.Local():
		return fmt.Sprintf("%s is a local app, so it has no standbys", a.Name)
	case a.Job != nil:
		return fmt.Sprintf("%s is a job, and a rehearsal runs no job. To try a standby, move the job there, and run: regent trigger %[1]s", a.Name)
	case on != "" && !slices.Contains(slices.Concat(a.Nodes...), on):
		return fmt.Sprintf("%s is not in the list of %s", on, a.Name)
	}
	for _, name := range a.Group() {
		if why := unsettled(d, d.FindApp(name)); why != "" {
			return fmt.Sprintf("%s %s. See: regent why %[1]s", name, status.OneLine(why))
		}
	}
	switch {
	case on == a.Node:
		return fmt.Sprintf("%s runs on %s, so that node is no standby", a.Name, on)
	case a.StrandedUnproven: // with a proof, each standby says what it lacks
		return fmt.Sprintf("%s can't be moved, because %s would stay behind. See: regent status --check", a.Name, status.Join(a.Stranded, ", "))
	case len(Standbys(a)) == 0:
		return fmt.Sprintf("%s has no standby. Add a node to its list", a.Name)
	}
	return ""
}

// unsettled continues a sentence that begins with the name of a member.
func unsettled(d *status.Document, a *status.App) string {
	switch {
	case a == nil || a.State != status.AppRunning:
		return "does not run"
	case a.Rehearsing:
		return "is in another rehearsal"
	case a.Next != "" || a.Cause == status.CauseHandOver || a.Cause == status.CauseLeaving:
		return "is about to move"
	case a.Check != "":
		return "is not healthy: " + a.Check
	case a.AnnounceError != "":
		return "might not get its clients back, because its command announce fails: " + a.AnnounceError
	case a.Announce.IsAwaited():
		return "still runs its command announce"
	case !slices.Contains(slices.Concat(a.Nodes...), a.Node):
		return fmt.Sprintf("could not return to %s, which is no longer in its list", a.Node)
	case d.FindNode(a.Node).Drained:
		return fmt.Sprintf("could not return to %s, which is drained", a.Node)
	case d.FindNode(a.Node).BadDisk:
		return fmt.Sprintf("could not return to %s, which can't write to its data directory", a.Node)
	case a.Ineligible != "":
		return fmt.Sprintf("could not return to %s, which fails the check eligible", a.Node)
	}
	for _, name := range a.After {
		if needed := d.FindApp(name); needed != nil && needed.State != status.AppRunning {
			return fmt.Sprintf("could not start again, because %s does not run", name)
		}
	}
	for _, n := range d.Nodes {
		for _, r := range n.Remarks {
			switch {
			case r.App != a.Name:
			case r.Kind == trouble.Storage:
				return fmt.Sprintf("might start without its data. On %s, %s", n.Name, r.Text)
			case r.Kind == trouble.DRBDBehind:
				return fmt.Sprintf("might start on old data. On %s, %s", n.Name, r.Text)
			case slices.Contains(blockingRemarks, r.Kind):
				return fmt.Sprintf("might not start again. On %s, %s", n.Name, r.Text)
			}
		}
	}
	return ""
}

// blockingRemarks keep all nodes from claiming an app, or the owner from passing the check of its data.
var blockingRemarks = []trouble.Kind{trouble.Adopting, trouble.Stray, trouble.ForeignMount, trouble.Stamp}

// JoinMax is how long a rehearsal waits for a standby that IsJoining.
const JoinMax = 5 * time.Second

// IsJoining reports whether a standing is one that a node has for a moment after its boot.
func IsJoining(c status.Candidate) bool {
	return slices.Contains([]status.Standing{status.StandingSyncing, status.StandingNoSession, status.StandingNoRecords, status.StandingUnchecked, status.StandingUnstarted}, c.Standing)
}

// WhySkip returns what the status knows against a standby, or "". An earlier failed start does not count: the rehearsal
// shows whether it is mended, and the Inspection has the problems that are still there.
func WhySkip(a *status.App, r Request) string {
	c := a.Candidate(r.On)
	switch {
	case c.Standing == status.StandingDrained && !r.Drained:
		return fmt.Sprintf("it is drained. To try it all the same, run: regent rehearse %s --on %s --drained", a.Name, r.On)
	case !c.Standing.Unable(), c.Standing == status.StandingDrained:
		return ""
	case c.Standing == status.StandingFailed && c.Fault != fault.WrongData:
		return ""
	}
	return status.OneLine(strings.TrimPrefix(explain.CandidateSentence(c), string(r.On)+": "))
}

// Lack returns something that the owner of a group has and a standby lacks, or "".
func Lack(d *status.Document, group []policy.App, n node.Name) string {
	for _, name := range group {
		a := cmp.Or(d.FindApp(name), &status.App{})
		if i := slices.IndexFunc(a.Differences, func(o status.Difference) bool { return o.Node == n && o.Lacks }); i >= 0 {
			return explain.DifferenceText(a, a.Differences[i])
		}
	}
	return ""
}

// Aftermath returns a note if only an earlier failure keeps the app from a better node. A pass ends that failure.
func Aftermath(a *status.App, n node.Name) []string {
	rank := func(n node.Name) int {
		return slices.IndexFunc(a.Nodes, func(equals []node.Name) bool { return slices.Contains(equals, n) })
	}
	if a.Candidate(n).Standing != status.StandingFailed || rank(n) >= rank(a.Node) {
		return nil
	}
	return []string{"it comes earlier in the list, so the app may move there once it has passed"}
}

// WhySkip returns what the inspection has found against a standby, or "".
func (i Inspection) WhySkip() string {
	switch {
	case i.Problem != "":
		return "it is not ready to take over: " + status.OneLine(i.Problem)
	case i.Copy != "":
		return fmt.Sprintf("it does not share %s with the owner, and a start on a copy of the data could replace newer data", status.OneLine(i.Copy))
	}
	return ""
}

// Differences returns a sentence for each thing that the standby has differently from the owner.
func Differences(d *status.Document, group []policy.App, n node.Name) (notes []string) {
	for _, name := range group {
		a := d.FindApp(name)
		if a == nil {
			continue
		}
		for _, text := range explain.UnlikeLines(a, n) {
			if len(group) > 1 {
				text = fmt.Sprintf("%s: %s", name, text)
			}
			notes = append(notes, text)
		}
	}
	return notes
}
