package status

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// IsChanging reports whether the app starts, stops or fails over.
func (a *App) IsChanging() bool {
	return a.State == AppStarting || a.State == AppStopping || a.State == AppFailingOver
}

// IsFailedSingleton reports whether the command of "regent run" has ended with an error, and does not run again yet.
func (a *App) IsFailedSingleton() bool { return a.Singleton && a.State != AppRunning && a.Error != "" }

func (a *App) IsInterrupted() bool {
	return a.State == AppRunning && a.Interrupted
}

// Lacks reports whether an app should run and does not.
func (d *Document) Lacks(a *App) bool {
	return a.State != AppRunning && a.ShouldRun() || a.IsInterrupted()
}

// ShouldRun reports whether an operator expects the app to run. An older node does not report Wanted,
// so the state counts too.
func (a *App) ShouldRun() bool {
	switch {
	case a.Singleton:
		return a.IsFailedSingleton()
	case a.Order.Is(policy.OrderStop):
		return false
	case a.Wanted:
		return true
	case a.State == AppStopping:
		return a.Cause != CauseStopping && a.Cause != CauseStore
	case a.State != AppStopped:
		return true
	case a.Cause == CauseEnded:
		return a.LastExit == nil || !a.LastExit.Clean()
	}
	return false
}

// MissingNodes returns the voters and the nodes in the lists of apps that are not alive.
func (d *Document) MissingNodes() []node.Name {
	return slices.DeleteFunc(d.NeededNodes(), func(n node.Name) bool { return d.NodeState(n).Alive() })
}

// NeededNodes returns the voters and the nodes in the lists of apps, sorted.
func (d *Document) NeededNodes() []node.Name {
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
func (d *Document) Suspects(name node.Name) bool { return d.NodeState(name) == NodeSuspect }

// NodeState returns the state of a node. A node that the document does not list is down.
func (d *Document) NodeState(name node.Name) NodeState {
	return cmp.Or(d.FindNode(name).State, NodeDown)
}
