package explain

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Words about the data of an app.

// Lag returns how far the node's data is behind the owner's last stamp, or 0 if that is unknown.
func Lag(c status.Candidate) time.Duration {
	if c.LagMS == nil {
		return 0
	}
	return time.Duration(*c.LagMS) * time.Millisecond
}

// LagWords continues the words "its data is". It is empty if the lag is unknown, or if the standing or the age of a copy says more.
func LagWords(c status.Candidate) string {
	switch {
	case c.LagMS == nil || c.Standing == status.StandingNoData || c.HasCopyKey():
		return ""
	case Lag(c) == 0 && c.Incomplete:
		return "a copy, as new as the last stamp"
	case Lag(c) == 0:
		return "as new as the last stamp"
	}
	return trouble.Behind(Lag(c))
}

// bestIncomplete returns the node that would get the app if an operator accepted the loss, or "".
func bestIncomplete(a *status.App) node.Name {
	return cmp.Or(a.NodesWhere(func(c status.Candidate) bool {
		return c.Standing == status.StandingIncomplete || c.Incomplete && isReady(c)
	})...)
}

// dataLines names the way to a copy for an app that fails on its holder, unless the cause does.
func dataLines(a *status.App, by trouble.Copier) []string {
	to := bestIncomplete(a)
	if to == "" || !a.ShouldRun() || a.Cause == status.CauseAwaitsData || a.Cause == status.CauseStaysWithData {
		return nil
	}
	loss := wouldLose(a, to)
	switch {
	case a.LastExit != nil && a.LastExit.Node != a.DataOn && a.Node == "": // the holder may well run it
	case a.State == status.AppBackoff, a.State == status.AppFailed, a.Cause == status.CauseEnded, a.Cause == status.CauseCleanup:
		return []string{loss + ". " + toAccept(a, to)}
	case a.Node != "" && a.Check+a.Ineligible != "":
		return []string{loss + ". " + ToMove(a, orNobody(a, by), to)}
	}
	return nil
}

// withCompleteData returns the app without the nodes that have an incomplete copy.
func withCompleteData(a *status.App) *status.App {
	rest := *a
	rest.Candidates = slices.DeleteFunc(slices.Clone(a.Candidates), func(c status.Candidate) bool { return c.Incomplete })
	return &rest
}

// wouldLose says what a start on node n costs.
func wouldLose(a *status.App, n node.Name) string {
	if a.Escaped.IsSet() {
		return trouble.WouldRunTwice(a.Name, n, a.Escaped.Escaped)
	}
	if len(a.Stranded) > 0 {
		return trouble.WouldLeave(a.Name, n, a.DataOn, a.Stranded)
	}
	return trouble.WouldLose(a.Name, n, a.DataOn)
}

func orNobody(a *status.App, by trouble.Copier) trouble.Copier {
	if len(a.Stranded) > 0 {
		return trouble.ByNobody
	}
	return by
}

// Mover returns who would bring all of the app's data to another node.
func Mover(d *status.Document, a *status.App) trouble.Copier { return orNobody(a, Copier(d, a)) }

// strandedRule says why stranded state keeps the app where it is, or returns "".
func strandedRule(a *status.App) string {
	to := bestIncomplete(a)
	switch {
	case !a.IsHeld():
	case a.Cause == status.CauseStaysWithData:
		return status.OneLine(wouldLose(a, to) + ", so it stays there. " + ToMove(a, trouble.ByNobody, to))
	case a.Cause == status.CauseAwaitsData:
		return status.OneLine(wouldLose(a, to) + ", so it waits for that node. " + toAccept(a, to))
	}
	return ""
}

// stakeOf returns what the remark of node n costs, as the beginning of its cause. It is empty unless files keep an app there.
func stakeOf(d *status.Document, n node.Name, r status.Remark) string {
	a := d.FindApp(r.App)
	if r.Kind != trouble.Storage || a == nil || len(a.Stranded) == 0 || a.DataOn != n {
		return ""
	}
	const namesMax = 8
	apps := status.JoinFirst(a.Group(), namesMax, ", ")
	if a.StrandedUnproven {
		return apps + " can't be moved, and can fail over only if the machine is lost, because "
	}
	return apps + " can't fail over, because "
}
