package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// explainRefusal turns a refusal of node n into a sentence, and returns other errors unchanged. Nodes send
// "KIND: DETAIL".
func (c *client) explainRefusal(ctx context.Context, n node.Name, app policy.App, err error) error {
	e, ok := errors.AsType[*service.Error](err)
	if !ok {
		return err
	}
	text := strings.TrimPrefix(e.Description, string(e.Kind)+": ")
	switch e.Kind {
	case machine.RefuseAlreadyStarted, machine.RefuseNotStarted, machine.RefuseRunsHere:
		text = fmt.Sprintf("%s is %s", app, e.Kind)
	case machine.RefuseRemoved, machine.RefuseUndefined, machine.RefuseMismatch:
		first, _, _ := strings.Cut(text, ". ")
		text = fmt.Sprintf("%s (%s)%s", first, e.Kind, text[len(first):])
	case machine.RefuseNotRunning, machine.RefuseBlocked, machine.RefuseNowhere, machine.RefuseUnfit, machine.RefuseLosesData, machine.RefuseNodeInUse, machine.RefuseShorter: // the detail is a whole sentence
	case machine.RefuseStopped:
		if text != string(app) {
			return err
		}
		text = fmt.Sprintf("another command has stopped %s meanwhile. See: regent why %[1]s", app)
	case machine.RefuseNoNode:
		text = fmt.Sprintf("there is no node %q. To list the nodes, run: regent nodes", text)
	case machine.RefuseNotLoaded:
		var known []status.App
		if doc, _ := c.remote().FirstStatus(ctx, []node.Name{n}, service.AskMax); doc != nil {
			known = doc.Apps
		}
		text = unknownApp(app, known).Error()
	default:
		return err
	}
	return &service.Error{Code: e.Code, Description: text, Kind: e.Kind}
}

// unknownApp says that an app does not exist, and suggests a known app with a similar name.
func unknownApp(app policy.App, known []status.App) error {
	var names []string
	for _, a := range known {
		if a.Name != app {
			names = append(names, string(a.Name))
		}
	}
	text := fmt.Sprintf("there is no app %q (%s)", app, machine.RefuseNotLoaded)
	if similar := config.MostSimilar(string(app), names); similar != "" {
		text += fmt.Sprintf(". Did you mean %q?", similar)
	}
	return errors.New(text)
}
