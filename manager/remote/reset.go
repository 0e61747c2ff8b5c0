package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// reset makes all nodes of an app forget its failures.
type reset struct{ aboutApp }

func (reset) refresh(ctx context.Context, o *Order) error {
	if o.AcceptSettings {
		o.refreshGroup(ctx)
	}
	return nil
}

func (reset) check(o *Order) error {
	if len(nodesToReset(o.Before, o.app())) == 0 {
		return failure("reset "+string(o.App), "no node of the app's list is up. To see the list, run: regent status")
	}
	return nil
}

func (reset) warnings(o *Order) (lines []string) {
	up := nodesToReset(o.Before, o.app())
	for _, n := range slices.Concat(o.app().Nodes...) {
		if !slices.Contains(up, n) {
			lines = append(lines, fmt.Sprintf("%s is not up, so the app is not reset there", n))
		}
	}
	return lines
}

func (reset) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbReset, App: a.App, AcceptSettings: a.AcceptSettings, ForgetPorts: a.ForgetPorts}
}

func (reset) do(ctx context.Context, o *Order) error {
	nodes := nodesToReset(o.Before, o.app())
	var failures Errors
	for i, err := range async.Map(nodes, func(n node.Name) error { return o.c.Ask(ctx, n, o.request(), nil) }) {
		if e, failed := errors.AsType[*Error](err); failed {
			failures = append(failures, e)
		} else {
			o.reach(DoneOn{Verb: o.Verb, App: o.App, Node: nodes[i]})
		}
	}
	if failures != nil {
		return failures
	}
	o.reach(Reset{Was: o.app(), AcceptedSettings: o.AcceptSettings})
	return nil
}

// nodesToReset returns the nodes of an app's list that are up. A local app has no list, and runs on
// all nodes that are not hidden.
func nodesToReset(doc *status.Document, a *status.App) []node.Name {
	listed := slices.Concat(a.Nodes...)
	return doc.NodesWhere(func(n status.Node) bool {
		return n.State == status.NodeUp && (slices.Contains(listed, n.Name) || a.Local() && !n.Hidden)
	})
}

// Reset is the last result of a reset that has succeeded on all nodes.
type Reset struct {
	Was              *status.App
	AcceptedSettings bool
}

// Text names the differences that are now accepted, and says if the app stays stopped. It may be empty.
func (r Reset) Text() string {
	var text strings.Builder
	for _, s := range r.Was.Settings {
		if r.AcceptedSettings && s.State != status.SettingsAccepted {
			text.WriteString("accepted as deliberate: " + explain.SettingsText(r.Was, s) + "\n")
		}
	}
	if r.Was.State == status.AppStopped {
		fmt.Fprintf(&text, "%s is stopped. To start it, run: regent start %[1]s\n", r.Was.Name)
	}
	return text.String()
}
