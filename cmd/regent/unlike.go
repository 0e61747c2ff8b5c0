package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
)

// What does the target of a planned move have differently from the owner?

// lookMax keeps a node that hangs from holding up a move.
const lookMax = 2 * time.Second

// withFreshSettings lets the nodes of some apps look at their settings now, because the last edit may be seconds old.
// It returns the status after that, or else doc.
func (c *client) withFreshSettings(ctx context.Context, doc *status.Document, fits func(*status.App) bool) *status.Document {
	type look struct {
		app policy.App
		on  node.Name
	}
	var looks []look
	for i := range doc.Apps {
		a := &doc.Apps[i]
		if a.What == nil || !a.What.Kind.HasSettings() || a.Node == "" || !fits(a) {
			continue
		}
		for _, n := range slices.Concat(a.Nodes...) {
			if l := (look{rehearsal.Group(a)[0], n}); doc.FindNode(n).State == status.NodeUp && !slices.Contains(looks, l) {
				looks = append(looks, l)
			}
		}
	}
	if len(looks) == 0 || !doc.Quorum.OK {
		return doc
	}
	limited, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	async.Each(looks, func(_ int, l look) {
		r := service.Request{Verb: service.VerbTakeover, App: l.app, Rehearse: &rehearsal.Request{Step: rehearsal.Inspect}}
		_ = c.svc.Call(limited, l.on, r, &rehearsal.Inspection{}) // the last regular look still counts
	})
	if fresh := c.statusOf(ctx, doc.Node); fresh != nil {
		return fresh
	}
	return doc
}

// withFreshGroup returns a status that knows the latest settings of the app's group. doc may be nil.
func (c *client) withFreshGroup(ctx context.Context, doc *status.Document, app policy.App) *status.Document {
	if doc == nil {
		return nil
	}
	return c.withFreshSettings(ctx, doc, func(a *status.App) bool { return a.Name == app || slices.Contains(a.Together, app) })
}

// warnIfUnlike names the differences of node n, and the data that the app's group would not find there. doc may be nil.
func (c *client) warnIfUnlike(doc *status.Document, app policy.App, n node.Name) {
	if a := doc.FindApp(app); a != nil {
		c.warnOnce(explain.UnlikeLinesOfGroup(doc, a, n))
		c.warnOnce(storageLines(doc, a))
	}
}

// storageLines names the data that the app's group would not find on another machine.
func storageLines(doc *status.Document, a *status.App) []string {
	return explain.RemarkLines(doc, func(_ status.Node, r status.Remark) bool {
		return r.Kind == status.RemarkStorage && (r.App == a.Name || slices.Contains(a.Together, r.App))
	})
}

// warnBeforeUndrain names the data that the apps would not find if they moved back to node n.
func (c *client) warnBeforeUndrain(doc *status.Document, n node.Name) {
	for i := range doc.Apps {
		if a := &doc.Apps[i]; a.Node != n && slices.Contains(slices.Concat(a.Nodes...), n) {
			c.warnOnce(storageLines(doc, a))
		}
	}
}

// warnBeforeDrain names the differences of the nodes that would get the apps of node n.
func (c *client) warnBeforeDrain(ctx context.Context, doc *status.Document, n node.Name) {
	doc = c.withFreshSettings(ctx, doc, func(a *status.App) bool { return a.Node == n })
	successors := explain.Successors(doc, n)
	for _, a := range doc.Apps {
		next := successors[a.Name]
		for _, equals := range a.Nodes {
			if slices.Contains(equals, next) { // any of them may get the app
				for _, each := range equals {
					c.warnIfUnlike(doc, a.Name, each)
				}
			}
		}
	}
}

// acceptedText names the differences that a reset has accepted. The app is as it was before, or nil.
func acceptedText(a *status.App) string {
	if a == nil {
		return ""
	}
	var text strings.Builder
	for _, s := range a.Settings {
		if s.State != status.SettingsAccepted {
			text.WriteString("accepted as deliberate: " + explain.SettingsText(a, s) + "\n")
		}
	}
	return text.String()
}
