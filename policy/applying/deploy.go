package applying

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file decides how the cluster's specification follows a rolling deployment of a program.
//
// Nobody can tell an old version from a new one, or a rollback from an upgrade. So the rules only look at what runs:
//
//   - A node adds each of its apps that the specification lacks.
//   - The owner of an app decides its settings, such as the schedule. So code and settings come from one version.
//     The only voter keeps that right while it seems to be down. It can't be, because the store works, and its apps may run on.
//   - An app goes when all of its nodes are up, and none has it. A node that is down may have it.
//
// Each app has one node that decides, so two versions don't undo each other's changes. If two nodes write at once,
// one change is lost, and is made again. The state machine keeps its guarantees whatever is applied.

// Deployment is what one node knows.
type Deployment struct {
	Self    node.Name
	Own     []policy.Spec // of this version of the program, sorted by app
	Cluster []policy.Spec // in force, sorted by app
	Apps    []status.App
	Voters  []node.Name
}

// Next returns the specification that this node should apply. ok is false if it has nothing to change.
func (f Deployment) Next() (specs []policy.Spec, ok bool) {
	for _, s := range f.Cluster {
		a, own := f.app(s.App), policy.FindSpec(f.Own, s.App)
		switch {
		case own == nil && isAbandoned(a):
		case own != nil && f.decides(a) && (sameKind(own, &s) || isIdle(a)):
			specs = append(specs, *own)
		default:
			specs = append(specs, s)
		}
	}
	for _, s := range f.Own {
		if policy.FindSpec(specs, s.App) == nil {
			specs = policy.PutSpec(specs, s)
		}
	}
	return specs, !policy.SameSpecs(specs, f.Cluster)
}

// IsMisfit reports whether the app is a job here and no job in the cluster, or the reverse. This node must
// then stop being a standby: the kind of an app can change only while no node has it started.
func (f Deployment) IsMisfit(app policy.App) bool {
	own, theirs := policy.FindSpec(f.Own, app), policy.FindSpec(f.Cluster, app)
	return own != nil && theirs != nil && !sameKind(own, theirs)
}

// IsStarted reports whether this node runs the app, or is a standby for it.
func (f Deployment) IsStarted(app policy.App) bool {
	return slices.Contains(f.app(app).StartedOn, f.Self)
}

func sameKind(a, b *policy.Spec) bool { return a.Schedule.IsSet() == b.Schedule.IsSet() }

// app returns an empty status for an app that the status lacks.
func (f Deployment) app(name policy.App) *status.App {
	for i := range f.Apps {
		if f.Apps[i].Name == name {
			return &f.Apps[i]
		}
	}
	return &status.App{}
}

// decides reports whether this node, which has the app, decides its settings. Without an owner, the best node that has the app does.
func (f Deployment) decides(a *status.App) bool {
	if a.Node != "" {
		return a.Node == f.Self
	}
	for _, c := range a.Candidates {
		isDown := c.Standing == status.StandingAbsent && !slices.Equal(f.Voters, []node.Name{c.Node})
		if !isDown && c.Standing != status.StandingUndefined {
			return c.Node == f.Self
		}
	}
	return true
}

func isIdle(a *status.App) bool { return a.Node == "" && len(a.StartedOn) == 0 }

func isAbandoned(a *status.App) bool {
	mayHave := func(c status.Candidate) bool { return c.Standing != status.StandingUndefined }
	return isIdle(a) && len(a.Candidates) > 0 && !slices.ContainsFunc(a.Candidates, mayHave)
}
