package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// What would keep an app from failing over?

func (f *finder) unableStandbys(a *status.App) {
	kind := trouble.StandbyUnable
	if a.Singleton {
		kind = trouble.CandidateUnable
	}
	for _, s := range UnableStandbys(a) {
		if f.repeatsFailure(a, s.Candidate) || a.Escaped.IsSet() && s.Standing == status.StandingIncomplete {
			continue
		}
		if RepeatsRehearsal(s.Candidate) || copiesExplain(f.Document, a, s.Candidate) || f.stateExplains(a, s.Candidate) {
			continue
		}
		switch s.Standing {
		case status.StandingAbsent, status.StandingSyncing, status.StandingDrained, status.StandingOutdated, status.StandingTooOld: // the node has that trouble
		case status.StandingDenied, status.StandingHidden: // the operator wants this
		default:
			f.add(trouble.Trouble{
				Kind: kind, App: a.Name, Node: s.Node,
				Text:    fmt.Sprintf("%s: %s", a.Name, s.Text),
				Steps:   adviceFor(f.Document, a, s.Candidate),
				Implied: s.Standing == status.StandingDisk && f.FindNode(s.Node).BadDisk,
			})
		}
	}
}

// repeatsFailure reports whether another member that runs has the same trouble. A node fails for a whole group. The trouble
// goes to the first member that would not start there. If all such members are stopped, it goes to the first that runs.
func (f *finder) repeatsFailure(a *status.App, c status.Candidate) bool {
	if c.Standing != status.StandingFailed || !a.Apart && !c.OthersLack {
		return false
	}
	failed := appsWhere(f.Document, a.Together, func(b *status.App) bool {
		return b.State == status.AppRunning && b.Candidate(c.Node).Standing == status.StandingFailed
	})
	atRisk := appsWhere(f.Document, failed, func(b *status.App) bool { return !b.Candidate(c.Node).OthersLack })
	if len(atRisk) > 0 {
		return atRisk[0] != a.Name
	}
	return len(failed) > 0 && failed[0] != a.Name
}

// stateExplains reports whether a standby only lacks stranded state, for which the holder's remark has the cure.
func (f *finder) stateExplains(a *status.App, c status.Candidate) bool {
	isCure := func(r status.Remark) bool {
		return r.Kind == trouble.Storage && (r.App == a.Name || slices.Contains(a.Together, r.App))
	}
	return c.Standing == status.StandingIncomplete && len(a.Stranded) > 0 && slices.ContainsFunc(f.FindNode(a.DataOn).Remarks, isCure)
}

// differences adds one trouble for all that a standby lacks, and one for each other difference.
func (f *finder) differences(a *status.App) {
	for _, c := range a.Candidates {
		var names []string
		for _, d := range a.Differences {
			if d.Lacks && d.Node == c.Node {
				names = append(names, d.Name)
			}
		}
		if len(names) > 0 {
			f.add(trouble.Trouble{Kind: trouble.StandbyLacks, App: a.Name, Node: c.Node, Text: fmt.Sprintf("%s: %s", a.Name, lackText(c.Node, names)), Advice: toCopy(a)})
		}
	}
	for _, d := range a.Differences {
		if !d.Lacks {
			f.add(trouble.Trouble{
				Kind: trouble.StandbyDiffers, App: a.Name, Node: d.Node,
				Text:   fmt.Sprintf("%s: %s", a.Name, DifferenceText(a, d)),
				Advice: "Unless an upgrade is under way, install the same on all machines",
			})
		}
	}
}

// rehearsals gives the failed rehearsals of a group to its first app.
func (f *finder) rehearsals(a *status.App) {
	for _, c := range a.Candidates {
		if r := c.Rehearsal; r.Failed() && c.Node != a.Node && headOf(f.Document, a).Name == a.Name {
			f.add(trouble.Trouble{
				Kind: trouble.RehearsalFailed, App: a.Name, Node: c.Node,
				Text:   fmt.Sprintf("%s: %s has failed its rehearsal at %s: %s", a.Name, c.Node, f.TimeText(r.At), strings.TrimSuffix(r.Failure, ".")),
				Advice: trouble.AfterFailedRehearsal(a.Name, c.Node),
			})
		}
	}
}

func (f *finder) noFailover(a *status.App) {
	if a.State != status.AppRunning || a.Local() || !f.Quorum.OK {
		return
	}
	t := trouble.Trouble{Kind: trouble.NoFailover, App: a.Name}
	if lacking := lacksDependencies(f.Document, a); len(lacking) > 0 {
		t.Text = fmt.Sprintf("%s can't fail over, because %s does not run", a.Name, lacking[0])
		t.Advice = toLearnMore(lacking[0])
		f.add(t)
	} else if len(a.Candidates) > 1 && len(UnableStandbys(a)) == len(a.Candidates)-1 && !slices.ContainsFunc(a.Candidates, mayWorkNextTime) {
		t.Text = fmt.Sprintf("%s can't fail over, because no other node can run it", a.Name)
		f.add(t)
	}
}

// mayWorkNextTime reports whether only an earlier start, or another member, speaks against a standby. A failover tries it again.
func mayWorkNextTime(c status.Candidate) bool {
	wouldFail := c.Fault == fault.Untried && !c.OthersLack || c.Fault == fault.WrongData
	return c.Standing == status.StandingFailed && !wouldFail
}
