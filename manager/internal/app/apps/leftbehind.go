package apps

// Which standbys have files of an app that its keys don't name?

import (
	"slices"
	"time"

	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// leftBehind returns the remark of a standby that has files in the places of the app's record. It may hang.
func (r *Reloader) leftBehind(app workload.Definition) trouble.Trouble {
	known, self := r.Runners.Copies.Steering(app.Name), r.Roster.Self
	if len(known.Unfiled) == 0 || known.RanLast == self {
		return trouble.Trouble{}
	}
	places := known.Unfiled.On(self)
	hasRun := len(places) > 0
	if !hasRun {
		places = known.Unfiled.On(known.RanLast)
	}
	return trap.LeftBehind(workload.Of(app).FileIn(places, hasRun), hasRun)
}

// rivalsOf only words the advice, so the status is good enough.
func (r *Reloader) rivalsOf(app policy.App, list []node.Name, places []trap.Place) []trap.Rival {
	doc := status.Document{Nodes: r.Agent.Status().Nodes}
	has := func(name node.Name) (hasFiles, isKnown bool) {
		n := doc.FindNode(name)
		isLeft := func(r status.Remark) bool { return r.App == app && r.Kind == trouble.LeftBehind }
		hasLooked := n.State == status.NodeUp && time.Since(n.Since.UTC()) > 3*storageEvery
		return slices.ContainsFunc(n.Remarks, isLeft), hasLooked
	}
	return trap.RivalsOf(r.Roster.Self, places, r.Runners.Copies.Steering(app).Unfiled, list, has)
}
