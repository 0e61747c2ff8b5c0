package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/resource/announce"
	"github.com/regent/regent/policy/status"
)

// clientsMax covers the longest time in which an owner decides that the command is overdue.
const clientsMax = announce.Patience + 2*announce.RunMax

// awaitClients follows a move, until the new owner has run the key "announce" of the app's group with success.
// The status is from before the move, and may be nil.
func (c *Command) awaitClients(ctx context.Context, before *status.Document, app policy.App, owner node.Name) error {
	fail := func(format string, args ...any) error {
		return failure(c.Name, format, args...).WithHint("see: regent why " + string(app))
	}
	doc := c.sharedStatus(ctx, owner, service.AskMax)
	awaited := append(announcers(before, app), announcers(doc, app)...) // a member shows the key only while it runs
	if len(awaited) == 0 {
		return nil
	}
	defer c.waits(ctx, Wait{Text: fmt.Sprintf("the command announce on %s", owner), App: app})()
	hasKey := map[policy.App]bool{} // on the new owner
	for began := time.Now(); time.Since(began) < clientsMax; doc = c.StatusOf(ctx, owner) {
		if doc == nil { // the owner may be lost
			doc, _ = c.AwaitStatus(ctx) // then the next round tries again
		}
		done := 0
		for _, name := range awaited {
			switch a := doc.FindApp(name); {
			case a == nil:
			case a.State == status.AppStopped:
				return fail("%s was stopped before its clients have followed", name)
			case a.Node != owner && a.State == status.AppRunning:
				return fail("%s has left %s before its clients have followed", name, owner)
			case a.Node != owner:
			case a.Announce == policy.AnnounceOverdue:
				const text = "%s runs on %s, but its clients don't follow. The command announce fails: %s"
				return fail(text, name, owner, status.OneLine(a.AnnounceError))
			case a.Announce == policy.AnnounceDone:
				done++
			case a.Announce != "":
				hasKey[name] = true
			case !hasKey[name] && a.State == status.AppRunning && time.Since(began) > keyGoneAfter:
				done++
			}
		}
		if done == len(awaited) {
			return nil
		}
		if !bus.Sleep(ctx, RetryPause) {
			return context.Cause(ctx)
		}
	}
	return fail("%s has moved to %s, but its command announce has not succeeded within %v", app, owner, clientsMax)
}

// keyGoneAfter is when a running app that shows no announce counts as one whose new owner lacks the key.
const keyGoneAfter = 10 * time.Second

// announcers returns the members of an app's group that show the key.
func announcers(doc *status.Document, app policy.App) (names []policy.App) {
	a := doc.FindApp(app)
	if a == nil {
		return nil
	}
	for _, name := range a.Group() {
		if member := doc.FindApp(name); member != nil && member.Announce != "" {
			names = append(names, name)
		}
	}
	return names
}

// awaitClientsOfDrain is awaitClients for each app that has left a node. The second status may be nil.
func (c *Command) awaitClientsOfDrain(ctx context.Context, before, after *status.Document, n node.Name) error {
	for _, was := range before.Apps {
		now := after.FindApp(was.Name)
		if now == nil || now.Node == "" || now.Node == n {
			continue
		}
		hasLeft := was.Node == n || was.Node == "" && now.From == n // it may have waited for a restart
		if !hasLeft || was.Announce == "" && now.Announce == "" {
			continue
		}
		if err := c.awaitClients(ctx, before, was.Name, now.Node); err != nil {
			return err
		}
	}
	return nil
}
