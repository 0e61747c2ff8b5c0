package explain

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// What will the commands do that troubles advise? action.go has the previews of the others.

func previewReset(d *status.Document, p *Preview, a *status.App, action Action) {
	p.Apps = unhalted(d, reachOf(d, a))
	if hasFailedOnBetter(a) {
		p.Apps = unhalted(d, a.Group())
	}
	p.add("the nodes forget the crashes and failures of %s, and its failed rehearsals", a.Name)
	for _, n := range a.NodesWhere(func(c status.Candidate) bool { return c.Standing == status.StandingCleanup }) {
		p.add("%s runs the cleanup again", n)
	}
	if a.Job != nil && a.Job.Trouble != (job.Result{}) {
		p.add("this warning ends: %s", ResultText(d, a.Job.Trouble))
	}
	if a.Job != nil && a.Job.ClockAhead {
		p.Warning = "the due times that a wrong clock has used up are run again"
	}
	if action.AcceptSettings {
		p.add("the settings that differ between the machines count as deliberate")
	}
	if action.ForgetPorts {
		p.add("the nodes forget which ports of %s they have reached", a.Name)
	}
	// An app that keeps crashing changes its state each second. One step covers all those states, so that the preview stays valid.
	if a.State == status.AppStopped {
		p.add("%s stays stopped", a.Name)
	} else {
		p.add("if %s waits for its next attempt, it starts at once. If it has left a better node because it failed there, it moves back", a.Name)
	}
}

func previewPermit(d *status.Document, p *Preview, a *status.App, n node.Name) {
	if a.Candidate(n).Standing != status.StandingDenied {
		p.Refusal = fmt.Sprintf("no missing permission keeps %s from %s", a.Name, n)
		return
	}
	p.add("%s may run %s again. That lasts until the node restarts", n, a.Name)
	if returnsTo(a, n) {
		p.Apps = unhalted(d, a.Group())
		p.add("%s moves to %s, which comes earlier in its list", status.ListOf(p.Apps), n)
	}
}

func previewStartOn(d *status.Document, p *Preview, a *status.App, n node.Name) {
	switch {
	case !d.NodeState(n).Alive():
		p.Refusal = fmt.Sprintf("%s is not up", n)
		return
	case a.Local():
		p.add("%s starts on %s", a.Name, n)
	case a.Candidate(n).Standing != status.StandingUnstarted:
		p.Refusal = fmt.Sprintf("no missing start keeps %s from %s", a.Name, n)
		return
	default:
		p.add("%s becomes a standby of %s. If it is the best node that can run the app, the app starts there or moves there", n, a.Name)
	}
	p.Apps = unhalted(d, a.Group())
	p.add("that lasts until the node restarts")
}

// previewAccept leaves the refusals and the details of the loss to manager/remote, which the command line uses too.
func previewAccept(d *status.Document, p *Preview, a *status.App, n node.Name) {
	p.Apps = unhalted(d, a.Group())
	p.add("the data on %s becomes the current data of %s, and the next start is there", n, a.Name)
	p.add("the data of all other nodes counts as old, until it has been copied again")
	p.Warning = fmt.Sprintf("%s loses whatever it has written that the data on %s lacks", a.Name, n)
	if a.Escaped.IsSet() {
		p.Warning = wouldLose(a, n)
	}
	p.LosesData = true
}

func previewForgetNode(d *status.Document, p *Preview, n node.Name) {
	switch {
	case d.NodeState(n).Alive():
		p.Refusal = fmt.Sprintf("%s is up. Stop that node first", n)
	case slices.Contains(d.Quorum.Voters, n):
		p.Refusal = fmt.Sprintf("%s is a voter. Replace it first. See: regent voters --help", n)
	default:
		p.add("the status and the metrics no longer list %s, until it runs again", n)
		p.add("nobody waits for its local apps any more")
		p.Warning = "do this only if the machine is gone for good"
	}
}

// previewForgetSingleton leaves the refusal for an app of the nodes to manager/remote.
func previewForgetSingleton(p *Preview, a *status.App) {
	if a.IsFunction() && a.State == status.AppRunning {
		p.Refusal = fmt.Sprintf("%s runs on %s. Remove the function from its program first", a.Name, a.Node)
		return
	}
	if a.Singleton && a.State == status.AppRunning {
		p.Refusal = fmt.Sprintf("%s runs on %s. End all its candidates first", a.Name, a.Node)
		return
	}
	p.add("the status and the metrics no longer list %s, until it runs again", a.Name)
	p.add("its epoch and the result of its job stay")
}

// AwaitsAcceptance reports whether only its data keeps the app from a node, so that "regent accept" could help.
func AwaitsAcceptance(a *status.App, c status.Candidate) bool {
	if c.Fault == fault.NotDirectory || c.Fault == fault.Unwritable {
		return false
	}
	lacksData := c.Standing == status.StandingNoData || c.Standing == status.StandingIncomplete || c.Incomplete
	return lacksData || c.Fault == fault.WrongData || hasWrongData(a) && c.Node == a.Node
}
