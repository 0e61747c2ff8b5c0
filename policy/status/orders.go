package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Pause is a pause that is in force. Order.Name is the app, or empty for the whole cluster.
type Pause struct {
	Order    *policy.Order `json:"order"`
	HeldBack []string      `json:"held_back,omitempty"` // the moves that the pause has prevented
}

// HeldBack says which moves a pause has prevented.
func HeldBack(moves []string) string {
	if len(moves) == 0 {
		return "The pause has held back no move"
	}
	return "The pause has held back " + Join(moves, ", ")
}

// Sentence says that the pause is in force, and how to end it.
func (p Pause) Sentence(zone *time.Location) string { return OneLine(p.text(zone) + ". " + p.advice()) }

func (p Pause) advice() string { return "To end the pause, run: " + ResumeCommand(p.Order) }

func (p Pause) text(zone *time.Location) string {
	what := "no app moves by itself"
	if p.Order.Name != "" {
		what = p.Order.Name + " does not move by itself"
	}
	text := fmt.Sprintf("PAUSED: %s, not even if its node dies (%s)", what, p.Order.Details(zone))
	if len(p.HeldBack) > 0 {
		text += ". " + HeldBack(p.HeldBack)
	}
	return text
}

// Failback says when an app moves back to a better node.
type Failback struct {
	Node    node.Name   `json:"node"`
	At      policy.Time `json:"at"`
	Setting string      `json:"setting"` // the key of "failback" that makes the app wait longest, or WaitsForEligible
}

// WaitsForEligible is the Setting of a node whose check "eligible" has only just begun to pass again.
const WaitsForEligible = "eligible"

// orderRule explains a state that an operator's order or the setting "failback" has caused. Otherwise it
// returns "".
func (a *App) orderRule(d *Document) string {
	switch f := a.Failback; {
	case a.Order.Is(policy.OrderStop) && (a.Cause == CauseStopped || a.Cause == CauseStopping):
		return fmt.Sprintf("%s. It stays stopped, also when nodes restart. To start it, run: regent start %s", a.Order.Sentence(d.Zone), a.Name)
	case a.StoppedBy != "" && a.Cause == CauseStopped:
		return fmt.Sprintf("%s was stopped at %s %s. To start it, run: regent start %[1]s", a.Name, d.TimeText(a.Since), a.StoppedBy)
	case a.isPausedWithoutData() && !slices.ContainsFunc(a.Candidates, func(c Candidate) bool { return c.isReady() && !c.Incomplete }):
		return a.pausedLossRule(d)
	case a.Cause == CausePaused:
		return fmt.Sprintf("%s would move, but a pause holds it (%s). To end the pause, run: %s. To move only this app, run: regent takeover %[1]s",
			a.Name, d.pauseOf(a).Details(d.Zone), ResumeCommand(d.pauseOf(a)))
	case a.Cause == CauseFailback && f != nil && f.Setting == WaitsForEligible:
		return fmt.Sprintf("%s moves back to %s at %s, if the check eligible keeps passing there. To move it now, run: regent takeover %[1]s --to %[2]s", a.Name, f.Node, d.TimeText(f.At))
	case a.Cause == CauseFailback && f != nil:
		alsoPaused := ""
		if a.Paused {
			alsoPaused = " A pause holds it too."
		}
		return fmt.Sprintf("%s moves back to %s at %s, not earlier, because of failback.%s.%s To move it now, run: regent takeover %[1]s --to %[2]s",
			a.Name, f.Node, d.TimeText(f.At), f.Setting, alsoPaused)
	}
	return ""
}

// isPausedWithoutData reports whether a pause holds the failover of an app, and a standby has an incomplete copy.
func (a *App) isPausedWithoutData() bool {
	return a.Cause == CausePaused && a.Node == "" && a.bestIncomplete() != ""
}

// pausedLossRule offers a resume only if a node has given the holder up. Otherwise the app might wait on.
func (a *App) pausedLossRule(d *Document) string {
	pause, ready := d.pauseOf(a), cmp.Or(a.nodesWhere(Candidate.isReady)...)
	text := fmt.Sprintf("%s does not fail over, because a pause holds it (%s). The other copies are incomplete, so a move would lose its latest writes on %s. "+
		"To keep them, bring %[3]s back. To accept the loss, run: regent takeover %[1]s --to %[4]s --lose-data",
		a.Name, pause.Details(d.Zone), a.DataOn, cmp.Or(ready, d.copyToOffer(a)))
	if ready != "" {
		text += ". To end the pause with that loss, run: " + ResumeCommand(pause) + " --lose-data"
	}
	return text
}

// pauseOf returns the pause that holds an app. The order is empty if there is none.
func (d *Document) pauseOf(a *App) *policy.Order {
	for _, p := range d.Pauses {
		if name := policy.App(p.Order.Name); name == "" || name == a.Name || slices.Contains(a.Together, name) {
			return p.Order
		}
	}
	return &policy.Order{}
}

// ResumeCommand returns the command that ends a pause.
func ResumeCommand(pause *policy.Order) string {
	return strings.TrimSpace("regent resume " + pause.Name)
}
