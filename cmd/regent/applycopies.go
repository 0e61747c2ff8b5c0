package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/status"
)

// finish carries out the plan. It then looks at the apps' files again, because an app makes its directories and links at its first start,
// and only then shows its users.
func (f *applyFlags) finish(ctx context.Context, c *client, doc *status.Document, plan rollout.Plan, reloads []nodePlan) error {
	if err := c.carryOut(ctx, doc, plan, reloads); err != nil {
		return err
	}
	before := dataWarnings(reloads)
	if len(plan.Start) == 0 {
		return unfinished(plan)
	}
	defer waitsFor(ctx, remote.Wait{Text: "a last look at the data of the apps that have started"})()
	after := dataWarnings(c.planReloads(ctx, answeringNodes(doc)))
	added := slices.DeleteFunc(after, func(text string) bool { return slices.Contains(before, text) })
	f.result.Notes = append(f.result.Notes, added...)
	printErr := printf(f.command, "%s", paragraph("Note:", added))
	return cmp.Or(printErr, unfinished(plan))
}

func dataWarnings(reloads []nodePlan) []string {
	all := map[string]bool{}
	for _, n := range surveyed(reloads) {
		note := func(app policy.App, texts []string) {
			for _, text := range texts {
				all[fmt.Sprintf("%s: %s", app, text)] = true
			}
		}
		for app, texts := range n.Copies {
			note(app, texts)
		}
		for app, texts := range n.Refusals {
			for _, text := range texts {
				sentences, _, _ := strings.Cut(text, "\n")
				note(app, []string{sentences})
			}
		}
		for app, text := range n.Storage {
			note(app, strings.Split(text, "\n"))
		}
	}
	return slices.Sorted(maps.Keys(all))
}
