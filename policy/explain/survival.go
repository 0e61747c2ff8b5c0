package explain

import (
	"fmt"

	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

// survivalText returns a line of "regent why", or "".
func survivalText(a *status.App) string {
	switch s := a.Survival; {
	case a.IsFunction() && a.State == status.AppRunning:
		return "it survives no outage of the network that outlasts its lease"
	case a.Singleton && a.State == status.AppRunning:
		return "it survives no outage of the network that outlasts its lease, because regent run can't freeze it"
	case s == status.Survival{}, a.State == status.AppStopped, a.IsOut(): // an outage can't harm an app that does not run
		return ""
	case s.Killed == "":
		return freezeText(a)
	default:
		return status.OneLine(fmt.Sprintf("it survives an outage of the network of about %g s. Then its node kills it, because %s", s.Pause().Seconds(), s.Killed))
	}
}

func freezeText(a *status.App) string {
	s := a.Survival
	text := fmt.Sprintf("it survives an outage of the network of up to %g s, because its node freezes it", s.Pause().Seconds())
	if a.What != nil && a.What.Kind == standby.Unit {
		text += ". Meanwhile the node feeds its watchdog, if the unit has WatchdogSec"
	}
	if s.Yields {
		return text + ". If other machines answer but most voters don't, the node kills an app that has a socket or a lock"
	}
	return text + ". Because of the key freeze, a frozen instance keeps its connections, ports and locks even beside a successor"
}

// isFreezable reports whether the app's node would freeze it.
func isFreezable(a *status.App) bool { return a.Survival.PauseMS > 0 && a.Survival.Killed == "" }

// frozenRule says why an app is frozen.
func frozenRule(d *status.Document, a *status.App) string {
	text := fmt.Sprintf("%s has lost its lease, and has frozen %s. The app goes on when that node reaches the store, unless another node has taken over", a.Node, a.Name)
	if !d.Quorum.OK {
		return text + ": " + d.Quorum.Problem()
	}
	return text + ". " + toWatch
}
