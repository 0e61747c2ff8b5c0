package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// stoppingVerbs are the requests that can stop an app. A start does so if the app runs on a worse node.
var stoppingVerbs = []string{
	service.VerbStart, service.VerbStop, service.VerbRestart, service.VerbTakeover, service.VerbDrain, service.VerbPermit, service.VerbReload, service.VerbConfig,
}

// foretold are the remarks whose cause a command has named before its request.
var foretold = []trouble.Kind{trouble.Adopting, trouble.Stopped, trouble.Unstarted, trouble.Unreleased, trouble.Storage}

// watchRemarks is called before node n gets a request. done() then warns of what the nodes have noticed since, such as a killed app.
func (c *client) watchRemarks(ctx context.Context, n node.Name, r service.Request) (done func()) {
	if !slices.Contains(stoppingVerbs, r.Verb) || r.Verb == service.VerbReload && r.Plan == "" {
		return func() {}
	}
	before := c.firstStatus.Load()
	if before == nil {
		before = c.statusOf(ctx, n)
	}
	if before == nil {
		return func() {} // the request reports the cause
	}
	c.warnOnce(drbdWarnings(before, r))
	witness := r.Node // the last heartbeat of the node that stops the app may not have reached the others
	if a := before.FindApp(r.App); a != nil {
		witness = cmp.Or(witness, a.Node)
		if r.Verb == service.VerbStart {
			c.warnOnce(explain.RemarkLines(before, func(_ status.Node, r status.Remark) bool {
				return (r.App == a.Name || slices.Contains(a.Together, r.App)) && (r.Kind == trouble.Mount || r.Kind == trouble.Timer)
			}))
		}
	}
	if before.FindNode(witness).State != status.NodeUp {
		witness = n
	}
	return func() {
		if after := c.statusOf(ctx, witness); after != nil {
			c.warnOnce(explain.RemarkLines(after, func(n status.Node, r status.Remark) bool {
				return !slices.Contains(foretold, r.Kind) && !slices.Contains(before.FindNode(n.Name).Remarks, r)
			}))
		}
	}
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

// statusOf returns nil if the node does not answer.
func (c *client) statusOf(ctx context.Context, n node.Name) *status.Document {
	doc, _ := c.remote().FirstStatus(ctx, []node.Name{n}, service.AskMax)
	if doc != nil {
		doc.Zone = time.Local
	}
	return doc
}

func (c *client) warnOnce(lines []string) {
	for _, line := range lines {
		if _, printed := c.warned.LoadOrStore(line, true); !printed {
			warnf(c.command, "%s", line)
		}
	}
}
