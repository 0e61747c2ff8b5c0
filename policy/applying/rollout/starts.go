package rollout

// Which apps start?

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func neverStarted(a *status.App) bool {
	return a.Order == nil && a.Epoch == 0 && !inUse(a) && a.StoppedBy == "" && a.LastExit == nil
}

func stoppedByPlan(a *status.App) bool {
	return a.Order.Is(policy.OrderStop) && a.Order.Reason == reasonResume
}

// planStarts begins with the services that the plan takes down. It refuses if one of them would stay down.
func (p *planner) planStarts() {
	apps := collect(p.nodes, func(n Node) []policy.App { return n.Apps })
	for _, app := range apps {
		if !p.goesDown(app) {
			continue
		}
		if obstacle := p.start(app); obstacle != "" {
			p.refuse("remove the cause, and run the command again. Or do it step by step, with regent config apply, regent reload and regent start",
				"%s would stop, and not start again: %s", app, obstacle)
		}
	}
	for i := range p.Start {
		p.Start[i].Resumes = true
	}
	for _, app := range apps {
		if obstacle := p.start(app); obstacle != "" && !slices.Contains(p.Waiting, app) {
			p.note("%s is not started: %s", app, obstacle)
		}
	}
	for _, s := range p.wanted {
		if !slices.Contains(apps, s.App) && policy.FindSpec(p.old, s.App) == nil {
			p.note("%s is not started: no node has a command or a unit for it under apps", s.App)
		}
	}
}

func (p *planner) goesDown(app policy.App) bool {
	return slices.Contains(p.interrupted, app) || p.serving(app) != nil
}

// start adds the start of an app's group if that is due, after the apps that it needs. It returns why the group won't run, or "".
func (p *planner) start(app policy.App) (obstacle string) {
	group := p.group(app)
	head := group[0]
	if known, seen := p.obstacles[head]; seen {
		return known
	}
	p.obstacles[head] = ""
	starting := slices.DeleteFunc(slices.Clone(group), p.staysOut)
	if len(starting) == 0 {
		starting = group
	}
	if !slices.ContainsFunc(starting, p.needsStart) {
		if p.doc.Lacks(p.status(app)) {
			p.note("%s should run, but does not at present. See: regent why %[1]s", app)
		}
		return ""
	}
	for _, member := range starting {
		if obstacle = p.obstacle(member); obstacle != "" {
			p.obstacles[head] = obstacle
			return obstacle
		}
	}
	s := Start{App: head, Group: starting, KeepStops: len(starting) < len(group)}
	if o := p.status(head).Order; o.Is(policy.OrderStart) && o.Member == "" {
		s.Type = o.Type
	}
	if best := p.best(head); len(best) == 1 && slices.ContainsFunc(group, func(app policy.App) bool { return slices.Contains(p.serving(app), best[0]) }) {
		s.Home = best[0]
	}
	p.Start = append(p.Start, s)
	if !p.followsService(head) {
		s.Place = p.place(group) // it asks awaitsFirstData, which looks at p.Start
		p.Start[len(p.Start)-1] = s
	}
	p.describeStart(s)
	return ""
}

// staysOut reports whether an operator has stopped this member of a group alone. That stop outlasts the plan.
func (p *planner) staysOut(app policy.App) bool { return p.status(app).StoppedAlone }

// needsStart reports whether an app would not run without a start.
func (p *planner) needsStart(app policy.App) bool {
	a := p.status(app)
	if a.IsOut() && !p.stops(app) { // a reload of its settings starts it again, and its group keeps running
		return false
	}
	repaired := a.Cause == status.CauseEnded && p.where(func(n Node) bool { return n.changes(app) }) != nil
	return !a.ShouldRun() || p.stops(app) || a.State == status.AppFailed || repaired
}

func (p *planner) obstacle(app policy.App) string {
	a, hosts := p.status(app), p.hosts(app)
	best, serving := p.best(app), p.serving(app)
	unlisted := p.where(func(n Node) bool { return n.runsUnitOf(app) && !p.isFor(n, app) })
	switch {
	case !a.ShouldRun() && !neverStarted(a) && !stoppedByPlan(a), a.StoppedAlone:
		return fmt.Sprintf("%s was stopped, or has ended. To start it, run: regent start %[1]s", app)
	case slices.Contains(p.Waiting, app):
		return fmt.Sprintf("%s needs a restart of the nodes", app)
	case len(hosts) == 0:
		return fmt.Sprintf("each node of %s is down, is drained or has no permission", app)
	case policy.FindSpec(p.wanted, app) == nil && !p.saysEach(app) && !p.mayStartLocal(app):
		return fmt.Sprintf("it has no key nodes, so each node would run an instance. If you want that, add nodes: each, or run: regent start %s", app)
	case a.ShouldRun(): // the other cases are about taking a service over
	case a.Epoch == 0 && len(p.absent(app)) > 0 && p.mayExistAlready(app):
		return fmt.Sprintf("%s may run on %s without regent, and no node answers there. Start that node, or take it out of the list", app, join(p.absent(app)))
	case a.Epoch == 0 && p.mayHaveUnseenData(app):
		return fmt.Sprintf("%s may have the real data of %s, and no node answers there. Start that node, or choose another with --%s %[2]s=MACHINE", join(p.absent(app)), app, DataFlag)
	case unlisted != nil:
		return fmt.Sprintf("the unit of %s runs on %s, which is not in its list. Stop it there, or add that node", app, join(unlisted))
	case serving != nil && !p.hasKey(app, "mount") && len(p.offers(app)) == 0 && len(best) > 1 && slices.ContainsFunc(best, func(n node.Name) bool { return !slices.Contains(serving, n) }):
		return fmt.Sprintf("%s could start on a machine without its data. Put %s alone at the head of its list; you can change that afterwards", app, serving[0])
	}
	needs := collect(p.nodes, func(n Node) []policy.App { return n.After[app] })
	isOutElsewhere := func(needed policy.App) bool { return p.staysOut(needed) && !slices.Contains(p.group(app), needed) }
	if i := slices.IndexFunc(needs, isOutElsewhere); i >= 0 {
		return fmt.Sprintf("it needs %s, which was stopped. To start it, run: regent start %[1]s", needs[i])
	}
	if service := applying.Service(p.wanted, app); !slices.Contains(service, app) {
		needs = append(needs, service[0])
	}
	for _, needed := range needs {
		if obstacle := p.start(needed); obstacle != "" {
			return fmt.Sprintf("it needs %s: %s", needed, obstacle)
		}
	}
	return ""
}

func (p *planner) saysEach(app policy.App) bool {
	return p.where(func(n Node) bool { return n.defines(app) && !slices.Contains(n.Each, app) }) == nil
}

// mayStartLocal reports whether the start of a local app adds no second copy. Somebody may have forgotten its list,
// which nobody refuses under Erlang's rules, or for an app in Go.
func (p *planner) mayStartLocal(app policy.App) bool {
	isNew := p.doc.FindApp(app) == nil
	return isNew && len(p.doc.KnownNodes()) == 1 || p.status(app).Order.Is(policy.OrderStart) ||
		p.where(func(n Node) bool { return n.defines(app) && !n.stopsUnitOf(app) }) == nil
}

// mayExistAlready reports whether a machine can hold a part of the app without regent.
func (p *planner) mayExistAlready(app policy.App) bool {
	return slices.ContainsFunc([]string{"unit", "compose", "mount", "floating_ip"}, func(key string) bool { return p.hasKey(app, key) })
}

func (p *planner) hasKey(app policy.App, key string) bool {
	return p.where(func(n Node) bool { return n.Hashes["apps."+string(app)+"."+key] != "" }) != nil
}

// serving returns the nodes where the plan stops the app's unit.
func (p *planner) serving(app policy.App) []node.Name {
	return p.where(func(n Node) bool { return n.stopsUnitOf(app) })
}

// best returns the hosts of a distributed app that come first in its list.
func (p *planner) best(app policy.App) []node.Name {
	return cmp.Or(policy.FindSpec(p.wanted, app), &policy.Spec{}).Starters(p.hosts(app), "")
}

func (p *planner) followsService(job policy.App) bool {
	return applying.Service(p.wanted, job)[0] != job
}

func (p *planner) describeStart(s Start) {
	hosts := p.hosts(s.App)
	switch {
	case p.followsService(s.App):
		p.effect("start %s on the node of %s", s.App, applying.Service(p.wanted, s.App)[0])
		return
	case policy.FindSpec(p.wanted, s.App) == nil:
		p.effect("start %s on %s", join(s.Group), join(hosts))
	default:
		p.effect("start %s %s", join(s.Group), s.Place.describe())
	}
	if len(p.chosen(s.Group)) > 0 && p.awaitsFirstData(s.Group) {
		return
	}
	first := cmp.Or(cmp.Or(s.Place.On...), hosts[0])
	for _, app := range s.Group {
		if serving := p.serving(app); serving != nil && !slices.Contains(serving, first) && !p.isCopied(app) {
			p.note("%s changes its machine, and regent copies no data. To keep it on %s, put that node first in its list", app, serving[0])
		}
	}
	staysWithData := len(s.Place.On) == 1 && len(s.Place.Then) == 0 && !s.Place.MayMove && first == p.copiedHolder(s.Group)
	if best := p.best(s.App); staysWithData && !slices.Contains(best, first) {
		p.note("%s stays on %s, where its data is. To move it afterwards, run: regent takeover %[1]s --to %[3]s", s.App, first, best[0])
	}
}
