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

// Move is one epoch of an app: how it began, and whether it has failed.
type Move struct {
	Claim  audit.Event
	Reason string
	Steps  []Step
	Took   time.Duration // from the first step to the last

	Exits    int          // instances that have ended by themselves, or could not start
	LastExit *audit.Event // the last of them, or nil
	failed   bool         // no instance has come up after LastExit
	seen     bool         // the events have an instance of this epoch
	lost     bool         // the next epoch has begun because the node was lost
}

// ExitName names the step of LastExit.
func (m Move) ExitName() string {
	if m.Exits > 1 {
		return fmt.Sprintf("%s, the last of %d", stepNames[m.LastExit.Type], m.Exits)
	}
	return stepNames[m.LastExit.Type]
}

// Ending says how an epoch has gone. Only EndsWell may look good.
type Ending string

// The endings.
const (
	EndsWell      Ending = ""
	EndsUnknown   Ending = "no details" // the recent history has only its claim
	EndsFinished  Ending = "ended"      // without an error
	EndsRestarted Ending = "restarted"  // an instance has ended, and a later one has come up
	EndsUnproven  Ending = "unproven"   // the present epoch of an app that has not run well since its last crash
	EndsStopped   Ending = "stopped"    // the present epoch of an app that is stopped, perhaps while its group runs on
	EndsLost      Ending = "node lost"
	EndsFailed    Ending = "failed"
)

// Ending returns how an epoch of app a has gone so far.
func (m Move) Ending(a *status.App) Ending {
	finished := a.LastExit != nil && a.LastExit.Epoch == m.Claim.Epoch && a.LastExit.Clean()
	isStopped := a.IsOut() || a.State == status.AppStopped && !a.Singleton
	switch {
	case m.lost:
		return EndsLost
	case isStopped && m.Claim.Epoch == a.Epoch && !m.failed:
		return EndsStopped
	case a.Job != nil: // its instances are runs, which have results of their own
		return EndsWell
	case m.failed && finished:
		return EndsFinished
	case m.failed:
		return EndsFailed
	case m.Exits > 0:
		return EndsRestarted
	case m.Claim.Epoch == a.Epoch && a.Restarts > 0:
		return EndsUnproven
	case !m.seen && m.Claim.Epoch != a.Epoch:
		return EndsUnknown
	}
	return EndsWell
}

// Tone is Normal also for the endings that are neither good nor bad.
func (e Ending) Tone() Tone {
	return map[Ending]Tone{EndsFailed: Alarm, EndsLost: Alarm, EndsRestarted: Warning, EndsUnproven: Warning}[e]
}

// follow notes what has become of the epoch's instances. The events are those after its claim.
func (m *Move) follow(events []audit.Event) {
	for _, e := range events {
		if e.App != m.Claim.App || e.Epoch != m.Claim.Epoch {
			continue
		}
		switch {
		case isFailure(e):
			m.Exits++
			m.LastExit = &e
			m.failed = true
		case e.Type == audit.AppStarted:
			m.failed = false
		case e.Type != audit.AppStarting:
			continue
		}
		m.seen = true
	}
}

// isFailure reports whether an instance has ended although nobody has expected it.
func isFailure(e audit.Event) bool {
	return e.Type == audit.AppStartFailed || e.Type == audit.AppExited && e.End != audit.EndDone && e.End != audit.EndRequested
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
		m.follow(events[i+1:])
		for _, e := range moveEvents(events, i) {
			if isFailure(e) { // it stands under its own epoch
				continue
			}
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
		before := &Move{}
		if len(moves) > 0 && moves[len(moves)-1].Claim.Epoch == claim.Epoch-1 {
			before = &moves[len(moves)-1]
		}
		before.lost = m.stepBefore(audit.NodeDown, audit.Certified, audit.Fenced) != nil
		m.Reason = status.OneLine(m.reason(before, events[previous:i]))
		previous = i
		moves = append(moves, m)
	}
	return moves
}

// stepBefore returns the first event of these types that has led to the claim, or nil.
func (m *Move) stepBefore(types ...audit.EventType) *audit.Event {
	for _, s := range m.Steps {
		if slices.Contains(types, s.Event.Type) && s.Event.Epoch != m.Claim.Epoch {
			return &s.Event
		}
	}
	return nil
}

// reason looks at the steps before the claim, at the epoch before, and at the commands since that one.
func (m *Move) reason(before *Move, since []audit.Event) (reason string) {
	if e := cmp.Or(m.stepBefore(audit.NodeDown, audit.NodeLeft), m.stepBefore(audit.Certified, audit.Fenced)); e != nil {
		return EventText(*e)
	}
	switch e := m.stepBefore(audit.AppStopping); {
	case e == nil && before.failed:
		reason = fmt.Sprintf("the app had ended on %s, in epoch %d", before.Claim.Node, before.Claim.Epoch)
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
