package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/status"
)

// awaitedCopies names the long copies that hold up moves, or returns "". The progress has coarse steps, because each new text prints a line.
func awaitedCopies(apps ...status.App) string {
	var all []string
	for _, a := range apps {
		for _, c := range a.Candidates {
			if a.CopyRound.ID == 0 || !c.Copy.Running || a.Next != "" && c.Node != a.Next {
				continue
			}
			format := "a copy of the data of %s to %s (%d %%), while the app runs on"
			if a.CopyRound.Last {
				format = "the last copy of the data of %s to %s (%d %%), while the app is stopped"
			}
			all = append(all, fmt.Sprintf(format, a.Name, c.Node, c.Copy.Percent/10*10))
		}
	}
	return strings.Join(all, ", and ")
}

func (c *client) awaitedCopies(ctx context.Context) string {
	doc, err := c.status(ctx)
	if err != nil {
		return ""
	}
	return awaitedCopies(doc.Apps...)
}

// withMoveTimeout does not count the time in which a move waits for a copy.
func (c *client) withMoveTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return async.WithIdleTimeout(ctx, moveMax, func(ctx context.Context) bool { return c.awaitedCopies(ctx) != "" })
}
