package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Words and colours that the status, the page and "regent top" have in common.

// Tone says how urgently something needs an operator.
type Tone string

// The tones.
const (
	Normal  Tone = ""
	Warning Tone = "warning"
	Alarm   Tone = "alarm"
)

// Compare sorts the more urgent tone first.
func (t Tone) Compare(other Tone) int {
	order := []Tone{Alarm, Warning, Normal}
	return slices.Index(order, t) - slices.Index(order, other)
}

// Paint colours a line for a terminal: yellow for a warning, and red for an alarm.
func (t Tone) Paint(line string) string {
	if code := map[Tone]string{Warning: "33", Alarm: "31"}[t]; code != "" {
		return "\x1b[" + code + "m" + line + "\x1b[0m"
	}
	return line
}

// NodeTone returns the tone of a node.
func NodeTone(n *status.Node) Tone {
	switch {
	case n.State == status.NodeDown, n.State == status.NodeSuspect:
		return Alarm
	case n.State != status.NodeUp, n.Drained:
		return Warning
	}
	return Normal
}

// NodeStateText returns the state of a node, such as "up,drained".
func NodeStateText(n *status.Node) string {
	state := string(n.State)
	if n.Hidden {
		state += ",hidden"
	}
	if n.Drained {
		state += ",drained"
	}
	return state
}

// toneOf returns the tone of the worst trouble.
func toneOf(troubles trouble.List) Tone {
	switch {
	case slices.ContainsFunc(troubles, trouble.IsUrgent):
		return Alarm
	case len(troubles) > 0:
		return Warning
	}
	return Normal
}

// AppTone is Alarm if the app is down. It is Warning while its state changes, or if it has another trouble.
func AppTone(d *status.Document, a *status.App) Tone {
	if a.IsChanging() {
		return Warning
	}
	return toneOf(appTroubles(d, a))
}

// waitWords says in a few words what an app that does not run waits for.
var waitWords = map[status.Cause]string{
	status.CauseProof:    "waits until the old instance is dead",
	status.CauseInfinite: "waits for its old node",
	status.CauseStore:    "waits for the store",
	status.CauseDamaged:  "waits until its record is repaired",
	status.CauseNobody:   "no node can run it",
	status.CauseTimeout:  "about to start",
	status.CauseClaiming: "about to start",
	status.CauseReserved: "about to start",
}

// AppStateText returns the state of an app, and what the app waits for.
func AppStateText(a *status.App, now time.Time) string {
	const shortest = 0.1 // seconds; a countdown never shows 0.0s
	failoverIn, attemptIn := a.FailoverAt.UTC().Sub(now).Seconds(), a.NextAttempt.UTC().Sub(now).Seconds()
	switch {
	case a.State == status.AppBlocked && a.Cause == status.CauseStore:
		return "blocked (no quorum)"
	case a.State == status.AppFailingOver && failoverIn >= shortest:
		return fmt.Sprintf("%s in %.1fs", a.State, failoverIn)
	case a.NextAttempt != 0:
		return fmt.Sprintf("%s (next attempt in %.1fs)", a.State, max(attemptIn, shortest))
	case a.IsBetweenRuns() && a.Paused:
		return "scheduled,paused"
	case a.IsBetweenRuns():
		return "scheduled"
	case a.Paused:
		return string(a.State) + ",paused"
	case a.WaitingFor != "":
		return fmt.Sprintf("%s for %s", a.State, a.WaitingFor)
	case a.State == status.AppWaiting && a.Cause == status.CauseStore:
		return "waiting for the store"
	case (a.State == status.AppFailingOver || a.State == status.AppWaiting) && waitWords[a.Cause] != "":
		return fmt.Sprintf("%s (%s)", a.State, waitWords[a.Cause])
	}
	return string(a.State)
}

// ExitText says when, where and how the instance has ended.
func ExitText(e *status.Exit, zone *time.Location) string {
	return status.OneLine(fmt.Sprintf("last exit at %s on %s: %s", status.TimeIn(e.Time, zone, status.TimeFormat), e.Node, e.Reason))
}
