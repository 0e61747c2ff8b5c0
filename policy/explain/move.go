package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// What were the steps of an app's last move? "regent why" shows them, each step once.

// AddLastMove adds the steps of the app's last move. events must be sorted by time.
func (w *Why) AddLastMove(events []audit.Event) {
	if e := earlierSlowFailover(events, w.App); e != nil {
		w.Condition = append(w.Condition, fmt.Sprintf("before the last move, at %s, %s", status.TimeIn(policy.TimeOf(e.Time), w.zone, status.TimeFormat), EventText(*e)))
	}
	var before time.Time
	for i, e := range lastMoveEvents(events, w.App) {
		if i == 0 || e.Time.Before(before) { // the clocks of two machines may differ
			before = e.Time
		}
		w.History = append(w.History, WhyMoment{policy.TimeOf(e.Time), e.Time.Sub(before), EventText(e)})
		before = e.Time
	}
}

// moveMax limits how far from a claim lastMoveEvents looks for the events that led to the claim.
const moveMax = 2 * time.Minute

// lastMoveEvents returns the events of the last claim of an app: how the previous instance ended, the
// claim, and the first start after it. events must be sorted.
func lastMoveEvents(events []audit.Event, app policy.App) []audit.Event {
	if i := lastClaim(events, app); i >= 0 {
		return moveEvents(events, i)
	}
	return nil
}

// moveEvents returns the events around the claim events[i].
func moveEvents(events []audit.Event, i int) []audit.Event {
	move := slices.Concat(eventsBefore(events[:i], events[i]), events[i:i+1])
	for _, e := range events[i+1:] {
		if e.App != events[i].App || e.Epoch != events[i].Epoch {
			continue
		}
		switch e.Type {
		case audit.AppStarting, audit.SlowFailover, audit.DataLost:
			move = append(move, e)
		case audit.AppStarted, audit.AppStartFailed, audit.AppExited, audit.AppStopped:
			return append(move, e)
		}
	}
	return move
}

// earlierSlowFailover returns the move before the last one if that was a recent slow failover, or nil. After a slow failover, an app often moves again at once.
func earlierSlowFailover(events []audit.Event, app policy.App) *audit.Event {
	last := lastClaim(events, app)
	for i := last - 1; i >= 0 && events[last].Time.Sub(events[i].Time) <= moveMax; i-- {
		if events[i].Type == audit.SlowFailover && events[i].App == app && events[i].Epoch == events[last].Epoch-1 {
			return &events[i]
		}
	}
	return nil
}

// eventsBefore returns the events that led to a claim: the last one of each type, since the previous
// instance ran.
func eventsBefore(events []audit.Event, claim audit.Event) (steps []audit.Event) {
	for _, e := range slices.Backward(events) {
		if claim.Time.Sub(e.Time) > moveMax || isAboutPredecessor(e, claim) && (e.Type == audit.AppStarted || e.Type == audit.Claimed) {
			break
		}
		if isAboutPredecessor(e, claim) && !slices.ContainsFunc(steps, func(s audit.Event) bool { return s.Type == e.Type }) {
			steps = append(steps, e)
		}
	}
	slices.Reverse(steps)
	isDown := slices.ContainsFunc(steps, func(e audit.Event) bool { return e.Type == audit.NodeDown })
	return slices.DeleteFunc(steps, func(e audit.Event) bool {
		return e.Type == audit.Certified && isDown || e.Type == audit.Failover || e.Type == audit.Takeover || e.Type == audit.SlowFailover // other steps say the same
	})
}

// lastClaim returns the index of the last claim that moved the app, or -1.
func lastClaim(events []audit.Event, app policy.App) int {
	for i, e := range slices.Backward(events) {
		if isMoveOf(app, e) {
			return i
		}
	}
	return -1
}

func isMoveOf(app policy.App, e audit.Event) bool {
	return e.App == app && e.Type == audit.Claimed && e.Detail != status.Reasserted
}

// isAboutPredecessor reports whether e is about the owner that the claim replaced, or about the previous
// instance.
func isAboutPredecessor(e, claim audit.Event) bool {
	if e.App == claim.App {
		return e.Epoch == claim.Epoch-1
	}
	return e.App == "" && claim.From != "" && e.Node == claim.From && nodeEventWords[e.Type] != ""
}

// nodeEventWords has the events about a node that can lead to a move. Each %s is the node.
var nodeEventWords = map[audit.EventType]string{
	audit.NodeSuspect: "%s is suspect",
	audit.NodeDown:    "%s is down",
	audit.NodeLeft:    "%s has left",
	audit.Certified:   "%s is certified dead",
	audit.Fenced:      "%s has fenced itself: it kills its apps",
	audit.LeaseLapsed: "%s has lost its lease: it freezes or kills its apps",
}

// EventText returns an event as a sentence.
func EventText(e audit.Event) string {
	var text string
	switch {
	case nodeEventWords[e.Type] != "":
		text = fmt.Sprintf(nodeEventWords[e.Type], e.Node)
	case e.Type == audit.SingletonLost:
		text = fmt.Sprintf("%s has failed, and runs nowhere", e.App)
	case strings.HasPrefix(string(e.Type), "job_") && e.Detail != "": // the detail is a whole sentence
		return status.OneLine(strings.TrimSuffix(fmt.Sprintf("%s on %s", e.App, e.Node), " on ") + ": " + e.Text())
	case e.Type == audit.SlowFailover:
		text = fmt.Sprintf("the failover to %s was slow", e.Node)
	case e.Type == audit.DataLost:
		return status.OneLine(fmt.Sprintf("%s starts on %s with a loss of data: %s", e.App, e.Node, e.Text()))
	case e.Type == audit.Claimed:
		text = fmt.Sprintf("%s claimed %s, epoch %d", e.Node, e.App, e.Epoch)
	case e.Type == audit.Failover, e.Type == audit.Takeover:
		text = fmt.Sprintf("%s of %s from %s to %s", e.Type, e.App, cmp.Or(e.From, "its last node"), e.Node)
	default:
		text = fmt.Sprintf("%s %s on %s", e.App, strings.ReplaceAll(strings.TrimPrefix(string(e.Type), "app_"), "_", " "), e.Node)
		text = strings.TrimSuffix(text, " on ")
	}
	if detail := e.Text(); detail != "" {
		text += " (" + detail + ")"
	}
	return status.OneLine(text)
}
