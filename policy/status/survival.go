package status

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/standby"
)

// Survival says which pause of the whole network an instance survives. It is zero if that is unknown.
type Survival struct {
	PauseMS int64            `json:"pause_ms"`
	Killed  policy.FreezeBar `json:"killed,omitempty"` // why the node kills the app when its lease runs out; empty: it freezes the app

	HeadStartMS int64 `json:"head_start_ms,omitempty"` // how long the other nodes wait for a frozen owner after a pause; 0: unknown
	Yields      bool  `json:"yields,omitempty"`        // the node kills the frozen app if it could harm a successor
}

// Pause returns PauseMS, limited to what a duration can hold several times.
func (s Survival) Pause() time.Duration {
	const year = 365 * 24 * time.Hour
	return time.Duration(min(max(s.PauseMS, 0), year.Milliseconds())) * time.Millisecond
}

// survivalText returns a line of "regent why", or "".
func (a *App) survivalText() string {
	switch s := a.Survival; {
	case a.Singleton && a.State == AppRunning:
		return "it survives no outage of the network that outlasts its lease, because regent run can't freeze it"
	case s == Survival{}:
		return ""
	case s.Killed == "":
		return a.freezeText()
	default:
		return OneLine(fmt.Sprintf("it survives an outage of the network of about %g s. Then its node kills it, because %s", s.Pause().Seconds(), s.Killed))
	}
}

func (a *App) freezeText() string {
	s := a.Survival
	text := fmt.Sprintf("it survives an outage of the network of up to %g s, because its node freezes it", s.Pause().Seconds())
	if s.HeadStartMS <= 0 { // the owner has version 0.4.0
		return text
	}
	if a.What != nil && a.What.Kind == standby.Unit {
		text += ", and feeds its watchdog if it has WatchdogSec"
	}
	text += fmt.Sprintf(". After an outage, that node gets a head start of up to %g s before another takes over", float64(s.HeadStartMS)/1000)
	if s.Yields {
		return text + ". If the node loses only the cluster, it kills an instance that holds connections, ports or locks"
	}
	return text + ". Because of the key freeze, a frozen instance keeps its connections, ports and locks even beside a successor"
}

// isFreezable reports whether the app's node would freeze it.
func (a *App) isFreezable() bool { return a.Survival.PauseMS > 0 && a.Survival.Killed == "" }

// frozenRule says why an app is frozen.
func (d *Document) frozenRule(a *App) string {
	text := fmt.Sprintf("%s has lost its lease, and has frozen %s. The app goes on when that node reaches the store, unless another node has taken over", a.Node, a.Name)
	if !d.Quorum.OK {
		return text + ": " + d.Quorum.Problem()
	}
	return text + ". " + toWatch
}
