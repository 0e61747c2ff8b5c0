package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// What does a slow command wait for? Each answer completes "waiting for", and fits into one short line.

// Awaited is one change that has not ended yet. The app's name goes between the words, so that apps with the same words can share a line.
type Awaited struct {
	Before string
	App    policy.App // may be empty
	After  string
}

// AwaitedOf returns what holds up a command about some apps. Without any, it returns all that changes in the cluster.
func AwaitedOf(d *status.Document, apps []policy.App) (all []Awaited) {
	for i := range d.Apps {
		a := &d.Apps[i]
		isNamed := slices.ContainsFunc(apps, func(name policy.App) bool { return isPartOfCommand(a, name) })
		if len(apps) > 0 && !isNamed {
			continue
		}
		w := cmp.Or(awaitedCopy(d, a), awaitedChange(d, a))
		if w.App == "" && isNamed {
			w = awaitedStart(d, a)
		}
		if w.App != "" {
			all = append(all, w)
		}
	}
	if len(apps) > 0 {
		return all
	}
	isStopping := func(_ status.Node, r status.Remark) bool {
		return r.Kind == trouble.Adopting || r.Kind == trouble.Stray
	}
	for _, line := range RemarkLines(d, isStopping) {
		all = append(all, Awaited{After: line})
	}
	return all
}

// isPartOfCommand reports whether a command for the named app also waits for app a.
func isPartOfCommand(a *status.App, named policy.App) bool {
	return slices.Contains(a.Group(), named) || a.Follows == named && a.InRun()
}

// AwaitedCopies returns only the long copies that hold up moves.
func AwaitedCopies(d *status.Document) (all []Awaited) {
	for i := range d.Apps {
		if w := awaitedCopy(d, &d.Apps[i]); w.App != "" {
			all = append(all, w)
		}
	}
	return all
}

// percentStep is coarse, because each new number prints a line.
const percentStep = 25

// awaitedCopy has the same words for all members of a group, with the progress of the slowest copy.
func awaitedCopy(d *status.Document, a *status.App) Awaited {
	if a.CopyRound.ID == 0 {
		return Awaited{}
	}
	var targets []node.Name
	percent := 100
	for _, c := range a.Candidates {
		if r := groupProgress(d, a, c.Node); r.Running && (a.Next == "" || c.Node == a.Next) {
			targets = append(targets, c.Node)
			percent = min(percent, r.Percent)
		}
	}
	if len(targets) == 0 {
		return Awaited{}
	}
	progress := fmt.Sprintf(" to %s (%d %%)", status.ListOf(targets), percent/percentStep*percentStep)
	if a.CopyRound.Last {
		return Awaited{"the last copy of the data of ", a.Name, progress + ", while the app is stopped"}
	}
	return Awaited{"a copy of the data of ", a.Name, progress + ", while the app runs on"}
}

// awaitedChange covers the states that end by themselves.
func awaitedChange(d *status.Document, a *status.App) Awaited {
	var on, detail string
	if hosts := a.Hosts(); len(hosts) > 0 {
		on = " on " + status.ListOf(hosts)
	}
	if a.Cause == status.CauseStuck {
		detail = ": " + status.OneLine(a.Error)
	} else if a.StatusText != "" {
		detail = ": " + status.OneLine(a.StatusText)
	}
	switch {
	case a.InRun() && detail != "":
		limit := cmp.Or(time.Duration(a.Job.Schedule.Timeout), time.Hour)
		return Awaited{"the run of ", a.Name, fmt.Sprintf("%s%s. A move waits at most %v", on, detail, limit)}
	case a.State == status.AppStopping, a.Cause == status.CauseStuck:
		return Awaited{"", a.Name, " to stop" + on + detail}
	case isReallyStarting(d, a):
		return Awaited{"", a.Name, " to start" + on + detail}
	case a.State == status.AppFailingOver && a.Cause == status.CauseProof:
		return Awaited{"the old instance of ", a.Name, " to be certainly dead"}
	case a.State == status.AppFailingOver:
		return Awaited{"", a.Name, " to fail over"}
	}
	return Awaited{}
}

// isReallyStarting is stricter than the state, which also covers an app that has just ended for a move, and a member that
// waits for its turn. And the head of a group has that state until all members run.
func isReallyStarting(d *status.Document, a *status.App) bool {
	isLeaving := a.Next != "" && a.Next != a.Node || d.FindNode(a.Node).Drained
	if a.State != status.AppStarting || isLeaving {
		return false
	}
	for i, name := range a.Together {
		member := d.FindApp(name)
		if member == nil {
			continue
		}
		runs := member.State == status.AppRunning
		provesReady := runs && slices.Contains(member.Needs, a.Name)
		comesFirst := !runs && i > 0 && slices.Contains(a.Needs, name)
		if provesReady || comesFirst {
			return false
		}
	}
	return true
}

// awaitedStart says why an app has not begun to start. It may wait so for days, so only a command that names it tells that.
func awaitedStart(d *status.Document, a *status.App) Awaited {
	isAboutToStart := a.Cause == status.CauseClaiming || a.Cause == status.CauseReserved
	followsHead := a.Group()[0] != a.Name && !a.IsOut()
	switch {
	case a.State == status.AppRunning && a.Cause != status.CauseAfter, a.State == status.AppStarting, a.State == status.AppStopped:
	case isAboutToStart, followsHead, a.Cause == status.CauseTogether:
	case a.State == status.AppBackoff && a.Error != "":
		return Awaited{"the next start of ", a.Name, ": " + status.OneLine(a.Error)}
	default:
		cause, _, _ := strings.Cut(ruleOf(a, d), ". ")
		return Awaited{"", a.Name, fmt.Sprintf(": %s. See: regent why %s", strings.TrimPrefix(cause, string(a.Name)+" "), a.Name)}
	}
	return Awaited{}
}

// AwaitedLines lets the apps with the same words share a line.
func AwaitedLines(all []Awaited) (lines []string) {
	var order []Awaited
	apps := map[Awaited][]policy.App{}
	for _, w := range all {
		words := Awaited{Before: w.Before, After: w.After}
		if apps[words] == nil {
			order = append(order, words)
		}
		apps[words] = append(apps[words], w.App)
	}
	for _, words := range order {
		lines = append(lines, words.Before+status.ListOf(apps[words])+words.After)
	}
	return lines
}

// timesInText matches times and durations.
var timesInText = lazy.Compile(`\b\d+:\d\d[\d:.]*|\b([\d.]+ ?(ms|s|min|m|h))+\b`)

// WithoutTimes lets a caller compare two reasons. A reason is not new if only its times have changed.
func WithoutTimes(reason string) string { return timesInText.ReplaceAllString(reason, "") }

// Told remembers what a command has said.
type Told map[Awaited]bool

// News returns the lines for those changes that the command has not named before.
func (told Told) News(all []Awaited) []string {
	var news []Awaited
	for _, w := range all {
		same := Awaited{w.Before, w.App, WithoutTimes(w.After)}
		if !told[same] {
			news = append(news, w)
		}
		told[same] = true
	}
	return AwaitedLines(news)
}
