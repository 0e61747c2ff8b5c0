package rollout

// Where does an app start, and does it then move? The nodes decide that with policy.Spec.Starters and Takers, and so does the
// plan. But the plan does not always know whether a node will be able to run the app. So it asks twice: with the nodes
// that surely will, and with all that may. It names a node only if both answers are the same.

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Place is what the plan promises about the start of a distributed app. The app gets one node of each list.
type Place struct {
	On      []node.Name // empty: the plan can't know
	Then    []node.Name // the app moves there by itself
	MayMove bool        // the plan can't know whether or when the app moves on
}

// odds says whether a node will be able to run an app. The lowest of several reasons counts.
type odds int

const (
	unable odds = iota
	maybe
	able
)

// prospect has the odds of one node.
type prospect struct {
	start odds // while the app runs nowhere
	take  odds // when it has started on another node
}

func (a prospect) and(b prospect) prospect {
	return prospect{min(a.start, b.start), min(a.take, b.take)}
}

func (p *planner) place(group []policy.App) Place {
	spec := policy.FindSpec(p.wanted, group[0])
	if spec == nil {
		return Place{}
	}
	prospects := map[node.Name]prospect{}
	for _, n := range spec.Nodes() {
		prospects[n] = p.prospectOf(group, n)
	}
	starters := func(least odds) []node.Name {
		candidates := slices.DeleteFunc(spec.Nodes(), func(n node.Name) bool { return prospects[n].start < least })
		return spec.Starters(candidates, p.copiedHolder(group))
	}
	on := starters(able)
	if len(on) == 0 || !slices.Equal(on, starters(maybe)) {
		return Place{}
	}
	takers := func(least odds) []node.Name {
		return spec.Takers(on[0], func(n node.Name) bool { return prospects[n].take >= least })
	}
	then := takers(maybe)
	isHeldBack := p.isPaused(group) || spec.Failback != policy.Failback{}
	if len(then) > 0 && (isHeldBack || !slices.Equal(then, takers(able))) {
		return Place{On: on, MayMove: true}
	}
	return Place{On: on, Then: then}
}

// copiedHolder returns the node with the latest data of the first member whose copies regent keeps, or "".
func (p *planner) copiedHolder(group []policy.App) node.Name {
	if i := slices.IndexFunc(group, p.isCopied); i >= 0 && len(p.offers(group[i])) == 0 {
		return holderOf(p.status(group[i]))
	}
	return ""
}

func (p *planner) isPaused(group []policy.App) bool {
	return slices.ContainsFunc(p.doc.Pauses, func(pause status.Pause) bool { return pause.Order.Name == "" }) ||
		slices.ContainsFunc(group, func(app policy.App) bool { return p.status(app).Paused })
}

func (p *planner) prospectOf(group []policy.App, n node.Name) prospect {
	all := prospect{able, able}
	for _, app := range group {
		fit := p.fitness(app, n)
		all = all.and(prospect{fit, fit}).and(p.dataProspect(group, app, n))
	}
	for _, job := range policy.FindSpec(p.wanted, group[0]).Together { // its data may keep the group where it is
		if !slices.Contains(group, job) && p.hasKey(job, "data") && holderOf(p.status(job)) != n {
			all = all.and(prospect{maybe, maybe})
		}
	}
	return all
}

// fitness leaves the copies of the data out. An obstacle in the status may end with the new files, or with the start.
func (p *planner) fitness(app policy.App, n node.Name) odds {
	if !slices.Contains(p.hosts(app), n) {
		return unable
	}
	c := p.status(app).Candidate(n)
	isUntold := slices.Contains([]status.Standing{"", status.StandingUnstarted, status.StandingUndefined, status.StandingIncomplete}, c.Standing)
	isChanged := slices.Contains(p.where(func(n Node) bool { return n.changes(app) }), n)
	switch {
	case c.Differs, c.Standing.Unable() && !isUntold:
		return maybe
	case p.hasKey(app, "eligible") && (isUntold || isChanged):
		return maybe
	}
	return able
}

func (p *planner) dataProspect(group []policy.App, app policy.App, n node.Name) prospect {
	a := p.status(app)
	c, holder := a.Candidate(n), holderOf(a)
	isAsBefore := slices.Equal(group, p.oldGroup(app)) && p.where(func(n Node) bool { return n.changes(app) }) == nil
	switch {
	case a.IsHeld() && n == a.DataOn:
		return prospect{able, able}
	case a.IsHeld() && isAsBefore:
		return prospect{unable, unable}
	case a.IsHeld(): // it may belong to a former member, or the new files may name it
		return prospect{maybe, maybe}
	case len(p.offers(app)) > 0 && p.awaitsFirstData(group):
		return prospect{p.firstDataOdds(group, app, n), p.catchesUp(app, n)}
	case !p.hasKey(app, "data"), p.hasKey(app, "mount"), n == holder:
		return prospect{able, able}
	case p.isCopied(app): // the holder starts the app. If it can't, the last copies decide
		return prospect{maybe, p.catchesUp(app, n)}
	case c.Incomplete && isAsBefore:
		return prospect{unable, unable}
	case a.Node != "" && !c.Incomplete && !c.Standing.Unable(): // only shared storage is complete while the app runs
		return prospect{able, able}
	}
	return prospect{maybe, maybe}
}

// catchesUp is about a standby's copy, once the app runs on another node.
func (p *planner) catchesUp(app policy.App, n node.Name) odds {
	switch copied := p.status(app).Candidate(n).Copy; {
	case !p.isCopied(app):
		return unable
	case copied.Failure != "" || copied.Rests:
		return maybe
	}
	return able
}

func (p *planner) firstDataOdds(group []policy.App, app policy.App, n node.Name) odds {
	if chosen := p.chosen(group); len(chosen) > 0 {
		if chosen[0] == n {
			return able
		}
		return unable
	}
	offers, serving := p.offers(app), p.serving(app)
	i := slices.IndexFunc(offers, func(o appdata.Offered) bool { return o.Node == n })
	anyHasFiles := slices.ContainsFunc(offers, func(o appdata.Offered) bool { return o.Files > 0 })
	switch {
	case i < 0:
		return maybe
	case offers[i].Files == 0 && len(serving) > 0 && slices.Contains(serving, n) == anyHasFiles: // a unit may write its files only when it stops
		return maybe
	case offers[i].Files == 0 && anyHasFiles:
		return unable
	case len(appdata.Rivals(offers[i], offers)) > 0:
		return maybe
	}
	return able
}

// describe continues the words "start APP".
func (place Place) describe() string {
	on := "on " + status.Join(place.On, " or ")
	switch {
	case len(place.On) == 0:
		return "on the best node that turns out to be ready"
	case len(place.Then) > 0:
		return on + ", where the data is, and then move to " + status.Join(place.Then, " or ")
	case place.MayMove:
		return on + ", where the data is. A move to a better node may follow"
	}
	return on
}
