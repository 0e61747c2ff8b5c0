package status

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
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
	Reasons []string `json:"reasons"` // the sentences of the troubles, without the notices

	Troubles trouble.List `json:"troubles"`
}

// Check says whether the cluster needs an operator, and why.
func (d *Document) Check() Verdict { return verdictOn(d.Troubles()) }

// CheckNames is like Check. The named apps and singletons must also run, even if somebody has stopped them. Their troubles come first.
func (d *Document) CheckNames(names []policy.App) Verdict {
	f := finder{Document: d}
	for _, name := range slices.Compact(sorted(names)) {
		f.required(name)
	}
	all := append(f.found, d.Troubles()...)
	isNamed := func(t trouble.Trouble) bool { return slices.Contains(names, t.App) }
	return verdictOn(all.First(d.concerning(names)).First(isNamed))
}

// CheckOnly is like CheckNames, but ignores the troubles of other apps, and of nodes that the named apps don't use.
func (d *Document) CheckOnly(names []policy.App) Verdict {
	return verdictOn(d.CheckNames(names).Troubles.Where(d.concerning(names)))
}

func (d *Document) concerning(names []policy.App) func(trouble.Trouble) bool {
	var apps []*App
	for _, name := range names {
		apps = append(apps, cmp.Or(d.FindApp(name), &App{Name: name}))
	}
	return func(t trouble.Trouble) bool {
		return slices.ContainsFunc(apps, func(a *App) bool { return a.isConcernedBy(t) })
	}
}

func verdictOn(troubles trouble.List) Verdict {
	v := Verdict{Reasons: []string{}, Troubles: troubles}
	v.Reasons = append(v.Reasons, troubles.At(trouble.Down, trouble.Degraded).Sentences()...)
	switch troubles.Worst() {
	case trouble.Down:
		v.Level = AppDown
	case trouble.Degraded:
		v.Level = Degraded
	}
	return v
}

// isFailedSingleton looks at the error, because a node of version 0.2.0 calls a failed command "stopped".
func (a *App) isFailedSingleton() bool { return a.Singleton && a.State != AppRunning && a.Error != "" }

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
