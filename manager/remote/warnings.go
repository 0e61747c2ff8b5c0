package remote

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// What does the target of a planned move have differently from the owner?

// inspectMax keeps a node that hangs from holding up a move.
const inspectMax = 2 * time.Second

// withFreshSettings lets the nodes of some apps look at their settings and their files now, because the last edit may be seconds old.
// It returns the status after that, or else doc.
func (c *Command) withFreshSettings(ctx context.Context, doc *status.Document, fits func(*status.App) bool) *status.Document {
	type look struct {
		app policy.App
		on  node.Name
	}
	var looks []look
	for i := range doc.Apps {
		a := &doc.Apps[i]
		if a.What == nil || a.Node == "" || !fits(a) {
			continue
		}
		for _, n := range slices.Concat(a.Nodes...) {
			if n != a.Node && !a.What.Kind.HasSettings() {
				continue
			}
			if l := (look{a.Group()[0], n}); doc.FindNode(n).State == status.NodeUp && !slices.Contains(looks, l) {
				looks = append(looks, l)
			}
		}
	}
	if len(looks) == 0 || !doc.Quorum.OK {
		return doc
	}
	limited, cancel := context.WithTimeout(ctx, inspectMax)
	defer cancel()
	async.Each(looks, func(_ int, l look) {
		r := service.Request{Verb: service.VerbTakeover, App: l.app, Rehearse: &rehearsal.Request{Step: rehearsal.Inspect}}
		_ = c.Service.Call(limited, l.on, r, &rehearsal.Inspection{}) // the last regular look still counts
	})
	if fresh := c.StatusOf(ctx, doc.Node); fresh != nil {
		return fresh
	}
	return doc
}

// refreshGroup gives the order a status that knows the latest settings of its app's group.
func (o *Order) refreshGroup(ctx context.Context) {
	if o.Before == nil {
		return
	}
	fresh := o.c.withFreshSettings(ctx, o.Before, func(a *status.App) bool { return a.Name == o.App || slices.Contains(a.Together, o.App) })
	if fresh.FindApp(o.App) != nil {
		o.Before = fresh
	}
}

// unlikeLines names the differences of node n, and the data that the app's group would not find there. doc may be nil.
func unlikeLines(doc *status.Document, app policy.App, n node.Name) []string {
	a := doc.FindApp(app)
	if a == nil {
		return nil
	}
	return slices.Concat(explain.UnlikeLinesOfGroup(doc, a, n), storageLines(doc, a))
}

// storageLines names the data that the app's group would not find on another machine.
func storageLines(doc *status.Document, a *status.App) []string {
	return explain.RemarkLines(doc, func(_ status.Node, r status.Remark) bool {
		return r.Kind == trouble.Storage && (r.App == a.Name || slices.Contains(a.Together, r.App))
	})
}

// stoppingVerbs are the requests that can stop an app. A start does so if the app runs on a worse node.
var stoppingVerbs = []string{
	service.VerbStart, service.VerbStop, service.VerbRestart, service.VerbTakeover, service.VerbDrain, service.VerbPermit, service.VerbReload, service.VerbConfig,
}

// foretold are the remarks whose cause a command has named before its request.
var foretold = []trouble.Kind{trouble.Adopting, trouble.Stopped, trouble.Unstarted, trouble.Unreleased, trouble.Storage, trouble.Trap}

// watchRemarks is called before node n gets a request. done() then warns of what the nodes have noticed since, such as a killed app.
func (c *Command) watchRemarks(ctx context.Context, n node.Name, r service.Request) (done func()) {
	if !slices.Contains(stoppingVerbs, r.Verb) || r.Verb == service.VerbReload && r.Plan == "" {
		return func() {}
	}
	before := c.first.Load()
	if before == nil {
		before = c.StatusOf(ctx, n)
	}
	if before == nil {
		return func() {} // the request reports the cause
	}
	c.warn(remarksBefore(before, r)...)
	witness := r.Node // the last heartbeat of the node that stops the app may not have reached the others
	if a := before.FindApp(r.App); a != nil {
		witness = cmp.Or(witness, a.Node)
	}
	if before.FindNode(witness).State != status.NodeUp {
		witness = n
	}
	return func() {
		if after := c.sharedStatus(ctx, witness, service.AskMax); after != nil {
			c.warn(explain.RemarkLines(after, func(n status.Node, r status.Remark) bool {
				return !slices.Contains(foretold, r.Kind) && !slices.Contains(before.FindNode(n.Name).Remarks, r)
			})...)
		}
	}
}

// remarksBefore returns what the nodes have noticed that a person should know before a request.
func remarksBefore(doc *status.Document, r service.Request) []string {
	lines := drbdWarnings(doc, r)
	a := doc.FindApp(r.App)
	if a == nil || r.Verb != service.VerbStart {
		return lines
	}
	return append(lines, explain.RemarkLines(doc, func(_ status.Node, r status.Remark) bool {
		return (r.App == a.Name || slices.Contains(a.Together, r.App)) && (r.Kind == trouble.Mount || r.Kind == trouble.Timer)
	})...)
}

// drbdWarnings returns what the nodes say about the DRBD devices of the apps that a request may start or move.
func drbdWarnings(doc *status.Document, r service.Request) []string {
	return explain.RemarkLines(doc, func(_ status.Node, remark status.Remark) bool {
		a := doc.FindApp(remark.App)
		if a == nil || remark.Kind != trouble.DRBD && remark.Kind != trouble.DRBDBehind {
			return false
		}
		switch r.Verb {
		case service.VerbDrain:
			return a.Node == r.Node
		case service.VerbStart, service.VerbTakeover:
			return a.Name == r.App || slices.Contains(a.Together, r.App)
		}
		return false
	})
}
