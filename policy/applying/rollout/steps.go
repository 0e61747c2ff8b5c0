package rollout

// What stops, reloads and moves?

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// The reasons of stops. The cluster stores them, and a later plan ends only a stop with reasonResume. Don't reword that one.
const (
	reasonResume = "for regent apply"
	reasonIdle   = "it did not run before regent apply"
)

func inUse(a *status.App) bool { return len(a.StartedOn)+len(a.RunningOn) > 0 || a.Node != "" }

func (p *planner) planStops() {
	p.Waiting = collect(p.nodes, func(n Node) []policy.App {
		return slices.DeleteFunc(slices.Clone(n.Waiting), func(app policy.App) bool { return !p.isFor(n, app) })
	})
	seen := map[policy.App]bool{}
	var visit func(a *status.App)
	visit = func(a *status.App) {
		if seen[a.Name] {
			return
		}
		seen[a.Name] = true
		why := p.whyStop(a)
		if why == "" {
			return
		}
		for i := range p.doc.Apps { // an app stops before those that it needs
			if slices.Contains(p.doc.Apps[i].After, a.Name) {
				visit(&p.doc.Apps[i])
			}
		}
		p.stop(a, why)
	}
	for i := range p.doc.Apps {
		visit(&p.doc.Apps[i])
	}
	if len(p.Waiting) > 0 && len(p.interrupted) > 0 {
		p.refuse("make one change after the other. Or accept the outage, and run first: regent stop "+string(p.interrupted[0]),
			"%s would stop now, but the settings of %s need a restart of the nodes", join(p.interrupted), join(p.Waiting))
	}
}

// whyStop returns "" if the app need not stop. It refuses files that look like half an edit.
func (p *planner) whyStop(a *status.App) string {
	old, wanted := policy.FindSpec(p.old, a.Name), policy.FindSpec(p.wanted, a.Name)
	defined := p.where(func(n Node) bool { return n.defines(a.Name) }) != nil
	dropped := !defined && p.where(func(n Node) bool { return slices.Contains(n.Dropped, a.Name) }) != nil
	listed := p.where(func(n Node) bool { return policy.FindSpec(n.Specs, a.Name) != nil }) != nil
	stopFirst := "run first: regent stop " + string(a.Name)
	switch {
	case !inUse(a):
	case old != nil && wanted == nil && defined:
		p.refuse("to remove the app, delete it from apps too. To make it a local app, "+stopFirst, "%s is started, and the files have it in apps, but give it no list of nodes", a.Name)
	case listed && dropped:
		p.refuse("to remove the app, delete it from distributed too", "%s is started, and the files have it in distributed, but no longer in apps", a.Name)
	case wanted != nil && a.Local():
		p.refuse(stopFirst, "%s runs as a local app, and the files make it distributed", a.Name)
	case dropped, old != nil && wanted == nil:
		return "the files no longer have it"
	case old != nil && !slices.Equal(applying.Service(p.old, a.Name), applying.Service(p.wanted, a.Name)):
		return "its group changes"
	case old != nil && old.Schedule.IsSet() != wanted.Schedule.IsSet():
		return "it gets or loses a schedule"
	}
	return ""
}

func (p *planner) stop(a *status.App, why string) {
	p.effect("stop %s: %s", a.Name, why)
	reason := reasonIdle
	if a.ShouldRun() {
		reason, p.interrupted = reasonResume, append(p.interrupted, a.Name)
	} else if a.IsOut() { // the stop is for its whole group
		reason = reasonResume
	}
	if !p.stops(a.Name) {
		p.Stop = append(p.Stop, Stop{a.Name, reason})
	}
}

func (p *planner) planReloads() {
	lateness := map[node.Name]int{} // a unit stops as late as possible, and last on the node where it starts again
	for _, n := range p.nodes {
		due := n.OtherLists || slices.ContainsFunc(n.Dropped, p.stops)
		for _, c := range n.Changes {
			app := config.AppOf(c.Key)
			switch due = due || c.Effect.Applies(); {
			case c.Effect == config.Unusable:
				p.refuse("fix that, and run the command again. To see the cause, run on that machine: regent apply --dry-run", "%s could not start on %s with its new settings", app, n.Name)
			case c.Effect == config.Restarts && !slices.Contains(p.interrupted, app):
				p.describeRestart(app, n.Name, c.Also)
			case c.Effect.Applies() && explain.MayReturnTo(p.status(app), n.Name):
				p.effect("let %s move back to %s, where it has failed with its old settings", app, n.Name)
			}
		}
		for _, u := range n.Running {
			if !u.Stops {
				continue
			}
			p.effect("stop %s on %s: it becomes the app %s", u.Unit, join(p.where(func(n Node) bool { return slices.Contains(n.Running, u) })), u.App)
			if strings.HasSuffix(u.Unit, ".compose") {
				p.effect("replace the containers of %s: they keep their volumes, and other files remain only in the images regent-saved", u.App)
			}
			if lateness[n.Name]++; cmp.Or(p.hosts(u.App)...) == n.Name {
				lateness[n.Name]++
			}
		}
		if due || lateness[n.Name] > 0 {
			p.Reload = append(p.Reload, n.Name)
		}
	}
	slices.SortStableFunc(p.Reload, func(a, b node.Name) int { return cmp.Compare(lateness[a], lateness[b]) })
}

// describeRestart leaves the stopped members out of config.Change.Also, which a node takes from its files alone.
func (p *planner) describeRestart(app policy.App, n node.Name, also string) {
	p.effect("restart %s on %s", app, n)
	others := slices.DeleteFunc(strings.Split(also, ", "), func(name string) bool { return name == "" || p.staysOut(policy.App(name)) })
	if len(others) > 0 {
		p.effect("restart %s together with %s", strings.Join(others, ", "), app)
	}
}

func (p *planner) planMoves() {
	for _, s := range p.wanted {
		a := p.status(s.App)
		if a.Node == "" || !a.ShouldRun() && !a.IsOut() || applying.Service(p.wanted, s.App)[0] != s.App || slices.Contains(p.interrupted, s.App) {
			continue
		}
		to := cmp.Or(slices.DeleteFunc(p.hosts(s.App), func(n node.Name) bool { return !standsBy(a, n) })...)
		switch listed := slices.Contains(s.Nodes(), a.Node); {
		case !listed && to == "":
			p.note("%s stays on %s, which is not in its list, because no node of the list stands by. See: regent why %[1]s", s.App, a.Node)
		case !listed:
			p.Move = append(p.Move, Move{s.App, to})
			p.effect("move %s to %s: %s is no longer in its list", join(p.group(s.App)), to, a.Node)
		case slices.Contains(s.Groups[0], to) && !slices.Contains(s.Groups[0], a.Node) && !slices.EqualFunc(a.Nodes, s.Groups, slices.Equal):
			p.note("%s stays on %s. To move it now, run: regent takeover %[1]s --to %[3]s", s.App, a.Node, to)
		}
	}
}

// standsBy reports whether a node will be a standby of the app. A node that is new in the list follows the cluster's start.
func standsBy(a *status.App, n node.Name) bool {
	unable := slices.ContainsFunc(explain.UnableStandbys(a), func(c explain.WhyNode) bool { return c.Node == n })
	return !unable && !a.Candidate(n).Incomplete && (slices.Contains(a.StartedOn, n) || a.Order.Is(policy.OrderStart))
}

// noteNodes names the work that is left on the machines.
func (p *planner) noteNodes() {
	absent := p.doc.MissingNodes()
	for _, s := range p.wanted {
		absent = append(absent, p.absent(s.App)...)
	}
	for _, n := range absent {
		if p.doc.FindNode(n).Name == "" {
			p.note("%s has never joined this cluster. If the machine is new, run: sudo regent invite | ssh %s sudo regent join. Otherwise correct the name", n, n.Host())
		} else {
			p.note("%s", trouble.NotCompared(n))
		}
	}
	for _, n := range p.nodes {
		for _, c := range n.Changes {
			app := config.AppOf(c.Key)
			if c.Effect == config.NotApplied && c.Key != "distributed" && !slices.Contains(n.Waiting, app) && !(slices.Contains(n.Dropped, app) && p.stops(app)) {
				same := func(o config.Change) bool { return o.Key == c.Key && o.Advice == c.Advice }
				p.note("%s is not applied on %s. %s", c.Key, join(p.where(func(n Node) bool { return slices.ContainsFunc(n.Changes, same) })), c.Advice)
			}
		}
		for _, app := range n.Dropped {
			if policy.FindSpec(p.wanted, app) != nil && p.where(func(n Node) bool { return len(n.Specs) > 0 }) == nil {
				p.note("the cluster keeps the list of %s until the files have another distributed app", app)
			}
		}
	}
	for _, app := range p.Waiting {
		p.note("the settings of %s need a longer lease. Drain and restart these nodes, one at a time: %s. Then run: regent apply",
			app, join(p.where(func(n Node) bool { return slices.Contains(n.Waiting, app) })))
		if serving := p.where(func(n Node) bool { return n.runsUnitOf(app) && p.isFor(n, app) }); serving != nil {
			p.note("the unit of %s keeps running on %s until that node restarts. Restart the node that serves last", app, join(serving))
		}
	}
	for _, n := range p.nodes {
		for _, app := range slices.Sorted(maps.Keys(n.Storage)) {
			for text := range strings.SplitSeq(n.Storage[app], "\n") {
				alike := p.where(func(o Node) bool { return slices.Contains(strings.Split(o.Storage[app], "\n"), text) })
				p.note("%s on %s: %s", app, join(alike), text)
			}
		}
	}
	p.noteCopies()
	p.noteDataOfRemoved()
	for _, unit := range collect(p.nodes, func(n Node) []string { return n.Unreleased }) {
		p.note("on %s, %s", join(p.where(func(n Node) bool { return slices.Contains(n.Unreleased, unit) })), config.UnreleasedText(unit))
	}
}

// noteDataOfRemoved names the machine on which a person may go on with an app that leaves the files.
func (p *planner) noteDataOfRemoved() {
	for _, app := range collect(p.nodes, func(n Node) []policy.App { return n.Dropped }) {
		a := p.status(app)
		stays := p.where(func(n Node) bool { return n.defines(app) }) != nil
		if stays || a.What == nil || len(a.What.Data) == 0 {
			continue
		}
		if holder := holderOf(a); holder != "" {
			p.note("the current data of %s stays on %s. The other machines may have only older copies", app, holder)
		}
	}
}

// holderOf returns the node with the current data of an app, or "" if the app has never run.
func holderOf(a *status.App) node.Name {
	var last status.Candidate
	for _, c := range a.Candidates {
		if c.LastRan > last.LastRan {
			last = c
		}
	}
	return cmp.Or(a.DataOn, a.Node, last.Node)
}

// noteBehind names the nodes that have missed an apply, and that this plan does not bring up to date.
func (p *planner) noteBehind() {
	for _, n := range p.nodes {
		hasMissed := func(f status.FileProblem) bool {
			return f.Kind == status.MissedApply && slices.Contains(f.Nodes, n.Name)
		}
		if slices.ContainsFunc(p.doc.Files, hasMissed) && !slices.ContainsFunc(n.Changes, func(c config.Change) bool { return config.AppOf(c.Key) != "" }) {
			p.Behind = append(p.Behind, n.Name)
		}
	}
	if p.Behind != nil {
		p.note("the files of %s have settings that an earlier apply has replaced. %s", join(p.Behind), missed.Hint)
	}
}

// stops reports whether the plan stops an app, alone or with its group.
func (p *planner) stops(app policy.App) bool {
	a := p.status(app)
	return slices.ContainsFunc(p.Stop, func(s Stop) bool { return s.App == app || slices.Contains(a.Together, s.App) }) ||
		a.Follows != "" && a.ShouldRun() && p.stops(a.Follows)
}

// absent returns the nodes of an app's new list that don't answer.
func (p *planner) absent(app policy.App) []node.Name {
	s := cmp.Or(policy.FindSpec(p.wanted, app), &policy.Spec{})
	return slices.DeleteFunc(slices.Concat(s.Groups...), func(n node.Name) bool { return p.doc.FindNode(n).State.Alive() })
}
