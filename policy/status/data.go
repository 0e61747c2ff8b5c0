package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
)

// Words about the data of an app.

// Lag returns how far the node's data is behind the owner's last stamp, or 0 if that is unknown.
func (c Candidate) Lag() time.Duration {
	if c.LagMS == nil {
		return 0
	}
	return time.Duration(*c.LagMS) * time.Millisecond
}

// LagWords continues the words "its data is". It is empty if the lag is unknown, or if the standing or the age of a copy says more.
func (c Candidate) LagWords() string {
	switch {
	case c.LagMS == nil || c.Standing == StandingNoData || c.hasCopyKey():
		return ""
	case c.Lag() == 0 && c.Incomplete:
		return "a copy, as new as the last stamp"
	case c.Lag() == 0:
		return "as new as the last stamp"
	}
	return trouble.Behind(c.Lag())
}

// bestIncomplete returns the node that would get the app if an operator accepted the loss, or "".
func (a *App) bestIncomplete() node.Name {
	return cmp.Or(a.nodesWhere(func(c Candidate) bool { return c.Standing == StandingIncomplete || c.Incomplete && c.isReady() })...)
}

// dataLines names the way to a copy for an app that fails on its holder, unless the cause does.
func (a *App) dataLines(by trouble.Copier) []string {
	to := a.bestIncomplete()
	if to == "" || !a.ShouldRun() || a.Cause == CauseAwaitsData || a.Cause == CauseStaysWithData {
		return nil
	}
	loss := a.wouldLose(to)
	switch {
	case a.LastExit != nil && a.LastExit.Node != a.DataOn && a.Node == "": // the holder may well run it
	case a.State == AppBackoff, a.State == AppFailed, a.Cause == CauseEnded, a.Cause == CauseCleanup:
		return []string{loss + ". " + trouble.ToAcceptLoss(a.Name, to)}
	case a.Node != "" && a.Check+a.Ineligible != "":
		return []string{loss + ". " + trouble.ToMoveData(a.orNobody(by), a.Name, to)}
	}
	return nil
}

// withCompleteData returns the app without the nodes that have an incomplete copy.
func (a *App) withCompleteData() *App {
	rest := *a
	rest.Candidates = slices.DeleteFunc(slices.Clone(a.Candidates), func(c Candidate) bool { return c.Incomplete })
	return &rest
}

// wouldLose says what a start on node n costs.
func (a *App) wouldLose(n node.Name) string {
	if len(a.Stranded) > 0 {
		return trouble.WouldLeave(a.Name, n, a.DataOn, a.Stranded)
	}
	return trouble.WouldLose(a.Name, n, a.DataOn)
}

func (a *App) orNobody(by trouble.Copier) trouble.Copier {
	if len(a.Stranded) > 0 {
		return trouble.ByNobody
	}
	return by
}

// Mover returns who would bring all of the app's data to another node.
func (d *Document) Mover(a *App) trouble.Copier { return a.orNobody(d.Copier(a)) }

// strandedRule says why stranded state keeps the app where it is, or returns "".
func (a *App) strandedRule() string {
	to := a.bestIncomplete()
	switch {
	case len(a.Stranded) == 0:
	case a.Cause == CauseStaysWithData:
		return OneLine(a.wouldLose(to) + ", so it stays there. " + trouble.ToMoveData(trouble.ByNobody, a.Name, to))
	case a.Cause == CauseAwaitsData:
		return OneLine(a.wouldLose(to) + ", so it waits for that node. " + trouble.ToAcceptLoss(a.Name, to))
	}
	return ""
}
