package status

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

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

// Tone returns the tone of a node.
func (n *Node) Tone() Tone {
	switch {
	case n.State == NodeDown, n.State == NodeSuspect:
		return Alarm
	case n.State != NodeUp, n.Drained:
		return Warning
	}
	return Normal
}

// StateText returns the state of a node, such as "up,drained".
func (n *Node) StateText() string {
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
func (d *Document) AppTone(a *App) Tone {
	if a.isChanging() {
		return Warning
	}
	return toneOf(d.appTroubles(a))
}

func (a *App) isChanging() bool {
	return a.State == AppStarting || a.State == AppStopping || a.State == AppFailingOver
}

// waitWords says in a few words what an app that does not run waits for.
var waitWords = map[Cause]string{
	CauseProof:    "waits until the old instance is dead",
	CauseInfinite: "waits for its old node",
	CauseStore:    "waits for the store",
	CauseDamaged:  "waits until its record is repaired",
	CauseNobody:   "no node can run it",
	CauseTimeout:  "about to start",
	CauseClaiming: "about to start",
	CauseReserved: "about to start",
}

// StateText returns the state of an app, and what the app waits for.
func (a *App) StateText(now time.Time) string {
	const shortest = 0.1 // seconds; a countdown never shows 0.0s
	failoverIn, attemptIn := a.FailoverAt.UTC().Sub(now).Seconds(), a.NextAttempt.UTC().Sub(now).Seconds()
	switch {
	case a.State == AppBlocked && a.Cause == CauseStore:
		return "blocked (no quorum)"
	case a.State == AppFailingOver && failoverIn >= shortest:
		return fmt.Sprintf("%s in %.1fs", a.State, failoverIn)
	case a.NextAttempt != 0:
		return fmt.Sprintf("%s (next attempt in %.1fs)", a.State, max(attemptIn, shortest))
	case a.isBetweenRuns() && a.Paused:
		return "scheduled,paused"
	case a.isBetweenRuns():
		return "scheduled"
	case a.Paused:
		return string(a.State) + ",paused"
	case a.WaitingFor != "":
		return fmt.Sprintf("%s for %s", a.State, a.WaitingFor)
	case a.State == AppWaiting && a.Cause == CauseStore:
		return "waiting for the store"
	case (a.State == AppFailingOver || a.State == AppWaiting) && waitWords[a.Cause] != "":
		return fmt.Sprintf("%s (%s)", a.State, waitWords[a.Cause])
	}
	return string(a.State)
}

var colour = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// PlainText removes colours, and replaces invalid bytes and all control characters except tabs. That
// includes the characters that change the direction of text.
func PlainText(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\t' || unicode.Is(unicode.Bidi_Control, r) {
			return unicode.ReplacementChar
		}
		return r
	}, colour.ReplaceAllString(text, ""))
}

// Counted returns "1 server" or "3 servers".
func Counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if strings.HasSuffix(noun, "s") {
		return fmt.Sprintf("%d %ses", n, noun)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
