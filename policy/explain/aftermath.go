package explain

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Has a command lasted? A node answers as soon as an instance has begun, and the instance may end after that.

// Aftermath is what a later status says about a command that has succeeded. With the zero Aftermath, the success stands.
type Aftermath struct {
	App    policy.App // the app that does not run as promised
	Failed bool       // false: the app may still come up
	Text   string
}

// AftermathOf judges a command by the apps that it has touched. Other members of their groups don't count.
func AftermathOf(before, after *status.Document, action Action) Aftermath {
	apps := promisedToRun(before, after, action)
	for _, a := range apps {
		if text := setbackOf(before.FindApp(a.Name), a, action); text != "" {
			return Aftermath{App: a.Name, Failed: true, Text: text}
		}
	}
	for _, a := range apps {
		if a.ShouldRun() && a.State != status.AppRunning {
			why := WhyOf(after, a)
			return Aftermath{App: a.Name, Text: why.Now + ". " + why.Rule}
		}
		if action.Verb == "undrain" && slices.Contains(a.DownOn, action.Node) {
			return Aftermath{App: a.Name, Text: fmt.Sprintf("%s does not run on %s", a.Name, action.Node)}
		}
	}
	return Aftermath{}
}

// promisedToRun returns the apps that should run because of a command, as the later status has them.
func promisedToRun(before, after *status.Document, action Action) (apps []*status.App) {
	if action.Verb == "stop" {
		return nil
	}
	for _, name := range PreviewOf(before, action).Apps {
		a := after.FindApp(name)
		if a == nil || a.Local() && action.Verb == "drain" { // a drain only stops a local app
			continue
		}
		apps = append(apps, a)
	}
	return apps
}

// setbackOf says how an instance has ended that began after the command, or returns "".
func setbackOf(was, now *status.App, action Action) string {
	exit := now.LastExit
	switch {
	case exit == nil, now.Job != nil: // the instances of a job are runs, which have results of their own
	case was.LastExit != nil && exit.Time <= was.LastExit.Time:
	case action.onlyMoves() && !now.Local() && exit.Epoch <= was.Epoch: // the old instance may crash while the app moves away
	case !exit.Clean():
		return fmt.Sprintf("%s has failed on %s: %s", now.Name, exit.Node, status.OneLine(exit.Reason))
	case now.Ended:
		return fmt.Sprintf("%s has ended by itself on %s, and stays stopped: %s", now.Name, exit.Node, status.OneLine(exit.Reason))
	}
	return ""
}

// onlyMoves reports whether each instance that the action starts has a new epoch.
func (a Action) onlyMoves() bool {
	return slices.Contains([]string{"takeover", "drain", "undrain", "permit", "resume"}, a.Verb)
}
