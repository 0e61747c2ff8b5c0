package explain

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Plan is the answer of "regent plan": what would happen if some nodes went down now.
type Plan struct {
	Schema   int         `json:"schema"`
	Down     []node.Name `json:"down"`
	QuorumOK bool        `json:"quorum_ok"` // there would be a quorum
	Quorum   string      `json:"quorum"`    // the same in words
	Apps     []Forecast  `json:"apps"`
}

// PlanFor forecasts the quorum and all apps.
func PlanFor(d *status.Document, down ...node.Name) Plan {
	p := Plan{Schema: status.Schema, Down: down, Quorum: QuorumLoss(d, down...), Apps: ForecastOf(d, down...)}
	q := d.Quorum
	switch p.QuorumOK = p.Quorum == ""; {
	case !p.QuorumOK:
	case q.Mode == status.External:
		p.Quorum = "the quorum would hold: it is on the external NATS"
	default:
		p.Quorum = fmt.Sprintf("the quorum would hold: %d of %d voters would be up", len(status.Except(q.Up, down)), len(q.Voters))
	}
	return p
}

// Downtime says how long an app that moves would be down, such as "5s to 6s".
func (f *Forecast) Downtime() string {
	return fmt.Sprintf("%v to %v", time.Duration(f.MinMS)*time.Millisecond, time.Duration(f.MaxMS)*time.Millisecond)
}

// DowntimeHelp explains the two times of Downtime.
const DowntimeHelp = "The first time holds if only regent dies, the second if the whole machine is lost. Add the time that the app needs to start."

// Sentence says what would happen to the app.
func (f *Forecast) Sentence() string {
	if f.TriesFirst != "" {
		return fmt.Sprintf("%s. %s tries first, but is not ready", f.outcome(), f.TriesFirst)
	}
	return f.outcome()
}

func (f *Forecast) outcome() string {
	switch {
	case f.Fate == FateMoves && f.Reason != "":
		return fmt.Sprintf("%s may stay down: %s would try to start it, but %s", f.App, f.Then, f.Reason)
	case f.Fate == FateMoves && f.LagMS > 0:
		return fmt.Sprintf("%s would move to %s, whose data is %s, and be down for %s", f.App, f.Then, trouble.Behind(time.Duration(f.LagMS)*time.Millisecond), f.Downtime())
	case f.Fate == FateMoves:
		return fmt.Sprintf("%s would move to %s, and be down for %s", f.App, f.Then, f.Downtime())
	case f.Fate == FateHomeless:
		return fmt.Sprintf("%s would run nowhere: %s", f.App, f.Reason)
	case f.Fate == FateIdle:
		return fmt.Sprintf("%s would not run, as now", f.App)
	case f.Then == "":
		return fmt.Sprintf("%s would keep running on %s", f.App, status.Join(f.LocalOn, ", "))
	}
	return fmt.Sprintf("%s would keep running on %s", f.App, f.Then)
}

// WhyWithout is like Explain, but also says what would happen if the given nodes went down now.
func WhyWithout(d *status.Document, a *status.App, without []node.Name) Why {
	w := WhyOf(d, a)
	w.Without, w.Forecast = without, ForecastFor(d, a, without...)
	return w
}

// ForecastFor is like Forecast, for one app.
func ForecastFor(d *status.Document, a *status.App, without ...node.Name) *Forecast {
	return &ForecastOf(d, without...)[d.Index(a.Name)]
}

// forecastText returns the answer of "regent why --without" for a terminal.
func (w *Why) forecastText() string {
	text := fmt.Sprintf("%s\n\nwithout %s:\n  %s\n", w.Now, status.Join(w.Without, " and "), w.Forecast.Sentence())
	if w.Forecast.Fate == FateMoves && w.Forecast.Reason == "" { // otherwise the sentence has no times
		text += "  " + DowntimeHelp + "\n"
	}
	return text + fmt.Sprintf("  To see all apps, run: regent plan --down %s\n", status.Join(w.Without, ","))
}
