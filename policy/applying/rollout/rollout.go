// Package rollout (not for users) decides what "regent apply" does to make a cluster match its files. A plan depends only
// on the files and on the status. So after an interruption, the next plan has the steps that are left.
package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Node is what a running node says about its files.
type Node struct {
	config.Survey

	Name    node.Name
	Changes []config.Change
	InUse   config.Settings // hashes, like Survey.Hashes
	Chosen  []policy.App    // a person has said that this node has the right first data of these apps
}

// Plan has the steps in their order.
type Plan struct {
	Stop    []Stop
	Specs   []policy.Spec // nil: the specification stays
	Reload  []node.Name
	Choices []Choice
	Start   []Start
	Move    []Move

	Effects []string     // what happens to the lists and the apps
	Notes   []string     // what the plan leaves to a person
	Waiting []policy.App // these apps get their settings only when nodes restart
	Behind  []node.Name  // these nodes have missed an apply, and their files are as old as their settings

	Contests []Contest // only beside refusals

	ties map[policy.App]ties
}

// Stop stops an app and its group in the whole cluster.
type Stop struct {
	App    policy.App
	Reason string
}

// Start starts an app and its group in the whole cluster.
type Start struct {
	App     policy.App
	Type    policy.RestartType
	Group   []policy.App // without the members that stay stopped
	Home    node.Name    // the best node, if the unit runs there now
	Resumes bool         // a service is down from an earlier step until this one
	Place   Place

	KeepStops bool // an operator has stopped a member alone
}

// Move takes an app from a node that is no longer in its list.
type Move struct {
	App policy.App
	To  node.Name
}

// Refusal says why nothing may change.
type Refusal struct {
	Cause, Hint string
	List        string // a heading, and one line for each thing that the Hint is about; may be empty
}

// Empty reports whether the plan has no step.
func (p Plan) Empty() bool {
	return len(p.Stop)+len(p.Specs)+len(p.Reload)+len(p.Choices)+len(p.Start)+len(p.Move) == 0
}

// Rescue returns the starts that bring services back after a step has failed. It needs new answers of the nodes.
// A unit starts if it runs nowhere, or has stopped on its Home. So there are no more copies than before.
func (p Plan) Rescue(now []Node) []Start {
	return slices.DeleteFunc(slices.Clone(p.Start), func(s Start) bool {
		return !s.Resumes || slices.ContainsFunc(now, func(n Node) bool {
			return (s.Home == "" || s.Home == n.Name) && slices.ContainsFunc(s.Group, n.stopsUnitOf)
		})
	})
}

type planner struct {
	Plan

	doc         *status.Document
	nodes       []Node
	old, wanted []policy.Spec
	refusals    []Refusal
	interrupted []policy.App          // these apps should run, and the plan stops them
	obstacles   map[policy.App]string // see start
}

// Decide returns the plan, or why there is none. It needs at least one node.
func Decide(doc *status.Document, nodes []Node) (Plan, []Refusal) {
	p := planner{doc: doc, nodes: nodes, obstacles: map[policy.App]string{}}
	for _, step := range []func(){p.compareSpecs, p.compareSettings, p.refuseAsNodesDo, p.refuseLosses, p.planStops, p.planReloads, p.planStarts, p.planFirstData, p.planMoves, p.findTies, p.noteNodes, p.noteBehind} {
		if step(); len(p.refusals) > 0 {
			return Plan{Contests: p.Contests}, p.refusals
		}
	}
	return p.Plan, nil
}

func (p *planner) refuse(hint, format string, args ...any) {
	p.refusals = appendNew(p.refusals, Refusal{Cause: fmt.Sprintf(format, args...), Hint: hint})
}

func (p *planner) effect(format string, args ...any) {
	p.Effects = appendNew(p.Effects, fmt.Sprintf(format, args...))
}

func (p *planner) note(format string, args ...any) {
	p.Notes = appendNew(p.Notes, fmt.Sprintf(format, args...))
}

func appendNew[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

func join[T ~string](names []T) string { return status.Join(names, ", ") }

func (p *planner) where(fits func(Node) bool) (names []node.Name) {
	for _, n := range p.nodes {
		if fits(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

// collect returns what the nodes list, sorted and without repeats.
func collect[T ~string](nodes []Node, of func(Node) []T) (all []T) {
	for _, n := range nodes {
		all = append(all, of(n)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// status returns an empty status for an app that the cluster does not have yet.
func (p *planner) status(app policy.App) *status.App {
	return cmp.Or(p.doc.FindApp(app), &status.App{Name: app, State: status.AppStopped})
}

// group returns the apps that the files keep together with an app, including itself.
func (p *planner) group(app policy.App) []policy.App {
	if service := applying.Service(p.wanted, app); slices.Contains(service, app) {
		return service
	}
	return []policy.App{app}
}

// oldGroup is like group, before the change.
func (p *planner) oldGroup(app policy.App) []policy.App {
	if service := applying.Service(p.old, app); slices.Contains(service, app) {
		return service
	}
	return []policy.App{app}
}

// isFor reports whether the files mean an app for a node.
func (p *planner) isFor(n Node, app policy.App) bool {
	if s := policy.FindSpec(p.wanted, app); s != nil {
		return slices.Contains(s.Nodes(), n.Name)
	}
	return n.defines(app)
}

// hosts returns the nodes that could run an app afterwards, the best first.
func (p *planner) hosts(app policy.App) []node.Name {
	able := p.where(func(n Node) bool {
		permitted, known := p.status(app).Permitted[n.Name]
		return n.defines(app) && !p.doc.FindNode(n.Name).Drained && (permitted || !known)
	})
	if s := policy.FindSpec(p.wanted, app); s != nil {
		return slices.DeleteFunc(slices.Concat(s.Groups...), func(n node.Name) bool { return !slices.Contains(able, n) })
	}
	return able
}

func (n Node) defines(app policy.App) bool { return slices.Contains(n.Apps, app) }

func (n Node) stopsUnitOf(app policy.App) bool {
	return slices.ContainsFunc(n.Running, func(u config.RunningUnit) bool { return u.App == app && u.Stops })
}

func (n Node) changes(app policy.App) bool {
	return slices.ContainsFunc(n.Changes, func(c config.Change) bool { return c.Effect.Applies() && config.AppOf(c.Key) == app })
}

func (n Node) runsUnitOf(app policy.App) bool {
	return slices.ContainsFunc(n.Running, func(u config.RunningUnit) bool { return u.App == app })
}
