package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Level says how well a cluster is. Its value is the exit code of "regent status --check".
type Level int

// The levels.
const (
	AllWell  Level = iota
	Degraded       // every app that should run does, but the cluster needs attention
	AppDown        // an app that should run does not
)

// Verdict is the answer of "regent status --check".
type Verdict struct {
	Level   Level    `json:"level"`
	Reasons []string `json:"reasons"` // the worst first
}

// Check says whether the cluster needs an operator, and why.
func (d *Document) Check() Verdict {
	var down []string
	for i := range d.Apps {
		if a := &d.Apps[i]; d.isDoomed(a) {
			down = append(down, fmt.Sprintf("%s still runs, but %s. See: regent why %[1]s", a.Name, a.doomedWords()))
		} else if a.isFailedSingleton() {
			down = append(down, d.singletonFailure(a))
		} else if a.isInterrupted() {
			down = append(down, fmt.Sprintf("%s is %s", a.Name, OneLine(a.Check)))
		} else if len(a.Unreachable) > 0 {
			down = append(down, fmt.Sprintf("%s: %s", a.Name, a.unreachableLine()))
		} else if d.Lacks(a) && a.Cause == CauseStore && !d.Quorum.OK && a.Since == 0 { // an unread record may say that it is stopped
			down = append(down, fmt.Sprintf("%s does not run, and there is no quorum. See: regent why %[1]s", a.Name))
		} else if d.Lacks(a) {
			down = append(down, fmt.Sprintf("%s should run, but %s. See: regent why %[1]s", a.Name, d.trouble(a)))
		}
	}
	v := Verdict{Reasons: append(append([]string{}, down...), d.weaknesses()...)}
	if cause := slices.Index(v.Reasons, d.Quorum.Problem()); cause > 0 { // with many apps, it would scroll away
		v.Reasons = slices.Insert(slices.Delete(v.Reasons, cause, cause+1), 0, d.Quorum.Problem())
	}
	if len(down) > 0 {
		v.Level = AppDown
	} else if len(v.Reasons) > 0 {
		v.Level = Degraded
	}
	return v
}

// EndedLines has one line for each app that has ended by itself. That may be intended, so it does not change the verdict.
func (d *Document) EndedLines() (lines []string) {
	for i := range d.Apps {
		if a := &d.Apps[i]; a.Ended && a.Singleton {
			lines = append(lines, fmt.Sprintf("%s has ended without an error, and runs nowhere. Start its regent run again. If its work is done, run: regent forget %[1]s", a.Name))
		} else if a.Ended && !a.ShouldRun() {
			lines = append(lines, fmt.Sprintf("%s has ended by itself, and stays stopped. Run: regent start %[1]s. If its work is done, run: regent stop %[1]s", a.Name))
		}
	}
	return lines
}

func (a *App) doomedWords() string {
	if a.isFreezable() {
		return "it is frozen when its lease ends, because there is no quorum"
	}
	return "it is killed when its lease ends, because there is no quorum"
}

// isDoomed reports whether an app runs only until its lease ends.
func (d *Document) isDoomed(a *App) bool {
	return d.Quorum.lost() && a.State == AppRunning && !a.Local()
}

func (a *App) isInterrupted() bool {
	return a.State == AppRunning && a.Interrupted
}

// Lacks reports whether an app should run and does not.
func (d *Document) Lacks(a *App) bool {
	return a.State != AppRunning && a.ShouldRun() || a.isInterrupted()
}

// ShouldRun reports whether an operator expects the app to run. An older node does not report Wanted,
// so the state counts too.
func (a *App) ShouldRun() bool {
	switch {
	case a.Singleton:
		return a.isFailedSingleton()
	case a.Order.Is(policy.OrderStop):
		return false
	case a.Wanted:
		return true
	case a.State == AppStopping:
		return a.Cause != CauseStopping && a.Cause != CauseStore
	case a.State != AppStopped:
		return true
	case a.Cause == CauseEnded:
		return a.LastExit == nil || !a.LastExit.clean()
	}
	return false
}

// trouble continues the words "should run, but".
func (d *Document) trouble(a *App) string {
	switch {
	case a.Cause == CauseStore && (!d.Quorum.OK || a.State == AppBlocked):
		return "there is no quorum"
	case a.Cause == CausePaused:
		return "a pause holds its failover"
	case a.State == AppFailed:
		return "it has failed"
	case a.State == AppBackoff:
		return "it has crashed, and waits for its next attempt"
	case a.Cause == CauseAwaitsData:
		return fmt.Sprintf("it waits for %s, which has its latest data", a.DataOn)
	case a.Cause == CauseEnded:
		return "it has ended by itself"
	}
	return "it is " + strings.ReplaceAll(string(a.State), "_", " ")
}

// weaknesses lists everything that needs attention, except the apps that don't run.
func (d *Document) weaknesses() []string {
	all := slices.Concat(d.Notices(), d.OrderLines())
	for _, p := range d.Files {
		if p.isMistake() { // other differences may be intended
			all = append(all, OneLine(p.Text+". "+p.Hint))
		}
	}
	for _, n := range d.neededNodes() {
		if text := d.nodeTrouble(n); text != "" {
			all = append(all, text)
		}
	}
	for i := range d.Apps {
		a := &d.Apps[i]
		if a.State == AppRunning && a.Check+a.Ineligible != "" && !a.isInterrupted() {
			all = append(all, fmt.Sprintf("%s: %s. See: regent logs %[1]s", a.Name, a.ConditionLines()[0]))
		}
		for _, problem := range slices.Concat(d.JobProblems(a), a.lackLines()) {
			all = append(all, fmt.Sprintf("%s: %s", a.Name, problem))
		}
		if len(a.DownOn) > 0 && a.ShouldRun() {
			all = append(all, fmt.Sprintf("%s should also run on %s, but does not. See: regent why %[1]s", a.Name, Join(a.DownOn, ", ")))
		}
		for _, line := range d.RehearsalLines(a) {
			all = append(all, fmt.Sprintf("%s: %s", a.Name, line))
		}
		for _, standby := range a.UnableStandbys() {
			if standby.RepeatsRehearsal() {
				continue
			}
			switch standby.Standing {
			case StandingAbsent, StandingSyncing, StandingDrained, StandingOutdated: // listed above
			case StandingDenied, StandingHidden: // the operator wants this
			default:
				all = append(all, standbyLine(a, standby))
			}
		}
	}
	return all
}

func standbyLine(a *App, standby WhyNode) string {
	return fmt.Sprintf("%s: %s. See: regent why %[1]s", a.Name, OneLine(standby.Text))
}

// nodeTrouble is empty if a node is up, or if Notices has it.
func (d *Document) nodeTrouble(n node.Name) string {
	switch state := d.nodeState(n); {
	case state == NodeSyncing:
		return fmt.Sprintf("%s is starting: it waits for other nodes", n)
	case state == NodeSuspect:
		return fmt.Sprintf("%s does not answer. If it is down, start regent there", n)
	case state != NodeUp && !slices.Contains(d.Quorum.GivenUp, n):
		return fmt.Sprintf("%s is down. Start regent there", n)
	}
	return ""
}

// MissingNodes returns the voters and the nodes in the lists of apps that are not alive.
func (d *Document) MissingNodes() []node.Name {
	return slices.DeleteFunc(d.neededNodes(), func(n node.Name) bool { return d.nodeState(n).Alive() })
}

// neededNodes returns the voters and the nodes in the lists of apps, sorted.
func (d *Document) neededNodes() []node.Name {
	all := slices.Clone(d.Quorum.Voters)
	for i := range d.Apps {
		if !d.Apps[i].Singleton {
			all = append(all, slices.Concat(d.Apps[i].Nodes...)...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Suspects reports whether a node does not answer, but is not proved dead.
func (d *Document) Suspects(name node.Name) bool { return d.nodeState(name) == NodeSuspect }

// nodeState returns the state of a node. A node that the document does not list is down.
func (d *Document) nodeState(name node.Name) NodeState {
	return cmp.Or(d.FindNode(name).State, NodeDown)
}
