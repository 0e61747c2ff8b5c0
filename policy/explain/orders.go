package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// PauseSentence says that the pause is in force, and how to end it.
func PauseSentence(p status.Pause, zone *time.Location) string {
	return status.OneLine(pauseText(p, zone) + ". " + pauseAdvice(p))
}

func pauseAdvice(p status.Pause) string {
	return "To end the pause, run: " + status.ResumeCommand(p.Order)
}

func pauseText(p status.Pause, zone *time.Location) string {
	what := "no app moves by itself"
	if p.Order.Name != "" {
		what = p.Order.Name + " does not move by itself"
	}
	text := fmt.Sprintf("PAUSED: %s, not even if its node dies (%s)", what, p.Order.Details(zone))
	if len(p.HeldBack) > 0 {
		text += ". " + status.HeldBack(p.HeldBack)
	}
	return text
}

// orderRule explains a state that an operator's order or the setting "failback" has caused. Otherwise it
// returns "".
func orderRule(a *status.App, d *status.Document) string {
	switch f := a.Failback; {
	case a.Order.Is(policy.OrderStop) && (a.Cause == status.CauseStopped || a.Cause == status.CauseStopping):
		return fmt.Sprintf("%s. It stays stopped, also when nodes restart. To start it, run: regent start %s", a.Order.Sentence(d.Zone), a.Name)
	case a.StoppedBy != "" && a.Cause == status.CauseStopped:
		return fmt.Sprintf("%s was stopped at %s %s. To start it, run: regent start %[1]s", a.Name, d.TimeText(a.Since), a.StoppedBy)
	case isPausedWithoutData(a) && a.Escaped.IsSet():
		return status.OneLine(wouldLose(a, bestIncomplete(a)) + ". " + toAccept(a, bestIncomplete(a)))
	case isPausedWithoutData(a) && !slices.ContainsFunc(a.Candidates, func(c status.Candidate) bool { return isReady(c) && !c.Incomplete }):
		return pausedLossRule(a, d)
	case a.Cause == status.CausePaused:
		return fmt.Sprintf("%s would move, but a pause holds it (%s). To end the pause, run: %s. To move only this app, run: regent takeover %[1]s",
			a.Name, pauseOf(d, a).Details(d.Zone), status.ResumeCommand(pauseOf(d, a)))
	case a.Cause == status.CauseFailback && f != nil && f.Setting == status.WaitsForEligible:
		return fmt.Sprintf("%s moves back to %s at %s, if the check eligible keeps passing there. To move it now, run: regent takeover %[1]s --to %[2]s", a.Name, f.Node, d.TimeText(f.At))
	case a.Cause == status.CauseFailback && f != nil && f.Setting == status.WaitsForCalm:
		return fmt.Sprintf("%s stays away from %s, because that node keeps failing. It moves back at %s, if the node stays up. To move it now, run: regent takeover %[1]s --to %[2]s", a.Name, f.Node, d.TimeText(f.At))
	case a.Cause == status.CauseFailback && f != nil:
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
func isPausedWithoutData(a *status.App) bool {
	return a.Cause == status.CausePaused && a.Node == "" && bestIncomplete(a) != ""
}

// pausedLossRule offers a resume only if a node has given the holder up. Otherwise the app might wait on.
func pausedLossRule(a *status.App, d *status.Document) string {
	pause, ready := pauseOf(d, a), cmp.Or(a.NodesWhere(isReady)...)
	text := fmt.Sprintf("%s does not fail over, because a pause holds it (%s). The other copies are incomplete, so a move would lose its latest writes on %s. "+
		"To keep them, bring %[3]s back. To accept the loss, run: regent takeover %[1]s --to %[4]s --lose-data",
		a.Name, pause.Details(d.Zone), a.DataOn, cmp.Or(ready, copyToOffer(d, a)))
	if ready != "" {
		text += ". To end the pause with that loss, run: " + status.ResumeCommand(pause) + " --lose-data"
	}
	return text
}

// pauseOf returns the pause that holds an app. The order is empty if there is none.
func pauseOf(d *status.Document, a *status.App) *policy.Order {
	for _, p := range d.Pauses {
		if name := policy.App(p.Order.Name); name == "" || name == a.Name || slices.Contains(a.Together, name) {
			return p.Order
		}
	}
	return &policy.Order{}
}
