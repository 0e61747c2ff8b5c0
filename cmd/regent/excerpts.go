package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// No reason quotes the output of an app. Commands add the last lines themselves, for a person who may read the app's log.

func (c *client) mayReadLogs() bool {
	return c.who.Role == "" || slices.Contains(c.who.Role.Verbs(), service.VerbLogs)
}

func (c *client) excerpts(ctx context.Context, doc *status.Document, wanted []explain.WantedExcerpt) explain.Excerpts {
	if !c.mayReadLogs() {
		return nil
	}
	return c.Excerpts(ctx, doc, wanted)
}

// excerptsOfTroubles explains the apps that fail the check.
func (c *client) excerptsOfTroubles(ctx context.Context, doc *status.Document, troubles trouble.List) explain.Excerpts {
	failing := troubles.At(trouble.Down, trouble.Degraded)
	var wanted []explain.WantedExcerpt
	for i := range doc.Apps {
		if a := &doc.Apps[i]; slices.ContainsFunc(failing, func(t trouble.Trouble) bool { return t.App == a.Name }) {
			wanted = append(wanted, explain.ExcerptsOfFailures(a)...)
		}
	}
	return c.excerpts(ctx, doc, wanted)
}

// commandsWithLastLines start or stop apps, so an app can make them fail.
var commandsWithLastLines = []string{
	"start", "stop", "restart", "takeover", "permit", "reset", "accept", "load", "drain", "undrain", "resume", "rehearse", "apply", "reload",
}

// addLastLines completes the error of such a command with the output of the apps that the error or the command line names.
func (c *client) addLastLines(err error, began time.Time) {
	e, ok := errors.AsType[*remote.Error](err)
	if !ok || e.Code != exitFailed || !slices.Contains(commandsWithLastLines, c.command.Name()) || !c.mayReadLogs() {
		return
	}
	ctx, cancel := context.WithTimeout(c.command.Context(), 2*service.AskMax) // --timeout may have passed
	defer cancel()
	doc, _ := c.FirstStatus(ctx, c.NearNodes(), service.AskMax) // the command has its own error already
	if doc == nil {
		doc, _ = c.FirstStatus(ctx, c.AllNodes(ctx), service.AskMax)
	}
	if doc == nil {
		return
	}
	var wanted []explain.WantedExcerpt
	for _, name := range append(wordsOf(err.Error()), c.command.Flags().Args()...) {
		if a := doc.FindApp(policy.App(name)); a != nil {
			for _, member := range a.Group() {
				if m := doc.FindApp(member); m != nil {
					wanted = append(wanted, explain.ExcerptsOfCommand(m, began)...)
				}
			}
		}
	}
	e.LastLines = c.excerpts(ctx, doc, wanted).Lines()
}

func wordsOf(text string) (words []string) {
	for word := range strings.FieldsSeq(text) {
		words = append(words, strings.TrimFunc(word, func(r rune) bool { return unicode.IsPunct(r) && r != '_' }))
	}
	return words
}
