package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/status"
)

// finish carries out the plan. It then looks at the copied data again, because an app makes its directories and links at its first start.
func (f *applyFlags) finish(ctx context.Context, c *client, doc *status.Document, plan rollout.Plan, reloads []nodePlan) error {
	if err := c.carryOut(ctx, doc, plan, reloads); err != nil {
		return err
	}
	before := copyWarnings(reloads)
	hasCopies := slices.ContainsFunc(surveyed(reloads), func(n rollout.Node) bool { return len(n.Copies) > 0 })
	if !hasCopies || len(plan.Start) == 0 {
		return unfinished(plan)
	}
	defer waitsFor(ctx, remote.Wait{Text: "a last look at the data of the apps that have started"})()
	after := copyWarnings(c.planReloads(ctx, answeringNodes(doc)))
	added := slices.DeleteFunc(after, func(text string) bool { return slices.Contains(before, text) })
	f.result.Notes = append(f.result.Notes, added...)
	printErr := printf(f.command, "%s", paragraph("Note:", added))
	return cmp.Or(printErr, unfinished(plan))
}

func copyWarnings(reloads []nodePlan) []string {
	all := map[string]bool{}
	for _, n := range surveyed(reloads) {
		for app, texts := range n.Copies {
			for _, text := range texts {
				all[fmt.Sprintf("%s: %s", app, text)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(all))
}
