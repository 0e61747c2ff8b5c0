package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// Where has an app run, and why did it move each time? The page of an app shows that.

// Move is the begin of one epoch of an app.
type Move struct {
	Claim  audit.Event
	Reason string
	Steps  []Step
	Took   time.Duration // from the first step to the last
}

// Failed reports whether the app has not come up in this epoch.
func (m Move) Failed() bool {
	return slices.ContainsFunc(m.Steps, func(s Step) bool {
		return s.Event.Epoch == m.Claim.Epoch && (s.Event.Type == audit.AppStartFailed || s.Event.Type == audit.AppExited)
	})
}

// Step is one event of a move. After is the time since the step before.
type Step struct {
	Name  string
	After time.Duration
	Event audit.Event
}

var stepNames = map[audit.EventType]string{
	audit.NodeSuspect: "suspected", audit.NodeDown: "proved dead", audit.Certified: "proved dead", audit.NodeLeft: "node left", audit.Fenced: "lease lost",
	audit.AppFrozen: "frozen", audit.AppThawed: "thawed",
	audit.AppStopping: "stopping", audit.AppStopped: "stopped", audit.AppExited: "exited", audit.AppStartFailed: "start failed",
	audit.Claimed: "claimed", audit.AppStarting: "started", audit.AppStarted: "ready",
}

// Moves returns the moves of an app, oldest first. events must be sorted by time.
func Moves(events []audit.Event, app policy.App) (moves []Move) {
	previous := 0
	for i, claim := range events {
		if !isMoveOf(app, claim) {
			continue
		}
		m := Move{Claim: claim}
		for _, e := range moveEvents(events, i) {
			if stepNames[e.Type] == "" || e.Type == audit.AppStopped && e.Epoch == claim.Epoch || e.Type == audit.AppStarting && e.Epoch != claim.Epoch {
				continue
			}
			step := Step{Name: stepNames[e.Type], Event: e}
			if e.Type == audit.NodeSuspect && len(m.Steps) > 0 { // a warden's proof can be quicker than any suspicion
				m.Steps = slices.Insert(m.Steps, 0, step)
				continue
			}
			if len(m.Steps) > 0 {
				step.After = max(e.Time.Sub(m.Steps[len(m.Steps)-1].Event.Time), 0) // the clocks of two machines may differ
			}
			m.Steps, m.Took = append(m.Steps, step), m.Took+step.After
		}
		m.Reason, previous = status.OneLine(m.reason(events[previous:i])), i
		moves = append(moves, m)
	}
	return moves
}

// reason looks at the steps before the claim, and at the commands since the move before.
func (m *Move) reason(since []audit.Event) (reason string) {
	find := func(types ...audit.EventType) *audit.Event {
		for _, s := range m.Steps {
			if slices.Contains(types, s.Event.Type) && s.Event.Epoch != m.Claim.Epoch {
				return &s.Event
			}
		}
		return nil
	}
	if e := cmp.Or(find(audit.NodeDown, audit.NodeLeft), find(audit.Certified, audit.Fenced), find(audit.AppExited, audit.AppStartFailed)); e != nil {
		return EventText(*e)
	}
	switch e := find(audit.AppStopping); {
	case e != nil && e.Detail != "stopped":
		reason = fmt.Sprintf("%s gave the app up: %s", e.Node, e.Detail)
	case m.Claim.From != "" && e == nil:
		reason = fmt.Sprintf("failover from %s", m.Claim.From)
	default:
		reason = "the app was started"
	}
	for _, e := range slices.Backward(since) {
		if e.Type == audit.Command && e.App == m.Claim.App && e.Who != nil && m.Steps[0].Event.Time.Sub(e.Time) < commandMax {
			return reason + " (" + e.Text() + ")"
		}
	}
	return reason
}

// commandMax is how long before a move a command may lie, and still count as its cause.
const commandMax = time.Second
