package remote

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// start starts an app in the whole cluster, and keeps it so.
type start struct{ aboutApp }

func (start) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbStart, App: a.App, Type: a.Type, Cluster: a.On == "", KeepStops: a.KeepStops}
}

func (start) do(ctx context.Context, o *Order) error {
	if err := o.c.askAny(ctx, o.Before, o.request()); err != nil {
		return err
	}
	after := o.c.statusAfter(ctx, o.Before) // without it, the text is shorter
	o.say("%s%s", startedText(o.App, after.FindApp(o.App)), runningMembersText(after, o.App))
	return nil
}

// runningMembersText returns a line about the rest of an app's group, or "". The status may be nil.
func runningMembersText(doc *status.Document, app policy.App) string {
	a := doc.FindApp(app)
	if a == nil {
		return ""
	}
	others := slices.DeleteFunc(slices.Clone(a.Together), func(name policy.App) bool {
		member := doc.FindApp(name)
		return name == app || member == nil || member.State != status.AppRunning
	})
	if len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("running with %s: %s\n", app, status.ListOf(others))
}

// StoppedMembersText returns a line for each member of an app's group that a move does not start.
func StoppedMembersText(doc *status.Document, app policy.App) (text string) {
	a := doc.FindApp(app)
	if a == nil {
		return ""
	}
	for _, name := range a.Together {
		text += staysStoppedText(doc.FindApp(name))
	}
	return text
}

// staysStoppedText returns "" unless an operator has stopped this member alone. The app may be nil.
func staysStoppedText(a *status.App) string {
	if a == nil || !a.StoppedAlone {
		return ""
	}
	return fmt.Sprintf("%s stays stopped. To start it, run: regent start %[1]s\n", a.Name)
}

// startedText says where an app runs. a is nil if no node has answered after the start.
func startedText(app policy.App, a *status.App) string {
	switch {
	case a == nil:
		return fmt.Sprintf("%s is started\n", app)
	case len(a.RunningOn) > 0:
		return fmt.Sprintf("%s runs on %s\n", a.Name, status.Join(a.RunningOn, ", "))
	case a.Node == "" || a.IsOut():
		return fmt.Sprintf("%s is started, but does not run now. See: regent why %[1]s\n", a.Name)
	}
	listed := slices.Concat(a.Nodes...)
	standbys := slices.DeleteFunc(slices.Clone(a.StartedOn), func(n node.Name) bool { return n == a.Node || !slices.Contains(listed, n) })
	return fmt.Sprintf("%s runs on %s; standbys: %s\n", a.Name, a.Node, cmp.Or(status.Join(standbys, ", "), "none"))
}

// stop stops an app in the whole cluster, and keeps it so.
type stop struct{ aboutApp }

func (stop) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbStop, App: a.App, Reason: a.Reason, Cluster: a.On == ""}
}

func (stop) do(ctx context.Context, o *Order) error {
	r := o.request()
	r.Member = o.app().Apart && !o.Group
	if err := o.c.askAny(ctx, o.Before, r); err != nil {
		return err
	}
	for _, n := range o.Before.Nodes {
		if o.app().Local() && (n.State == status.NodeSuspect || n.State == status.NodeDown) {
			o.c.warn(fmt.Sprintf("%s does not answer. If it is only cut off, its instance of %s runs until the node is back", n.Name, o.App))
		}
	}
	if warning := explain.PreviewOf(o.Before, o.Action).Warning; warning != "" {
		o.c.warn(warning)
	}
	o.say("%s is stopped, and stays stopped when nodes restart. To start it, run: regent start %[1]s\n", o.App)
	return nil
}

// restart restarts the instances of an app one after the other. If one fails, the rest keep running.
type restart struct{ aboutApp }

func (restart) check(o *Order) error {
	if len(o.app().Hosts()) == 0 || o.app().IsOut() {
		return notRunningError(o.Before, o.app(), o.Verb)
	}
	return nil
}

func (restart) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbRestart, App: a.App}
}

func (restart) do(ctx context.Context, o *Order) error {
	for _, n := range o.app().Hosts() {
		if err := o.c.Ask(ctx, n, o.request(), nil); err != nil {
			return err
		}
		o.say("%s", restartedText(o.app(), n))
	}
	return nil
}

// restartedText tells a restart on node n from the end of a job's run.
func restartedText(a *status.App, n node.Name) string {
	text := "%s restarted on %s\n"
	if a.InRun() && a.Together == nil {
		text = "the run of %s on %s has ended. The job stays scheduled\n"
	} else if a.Job != nil && a.Together == nil {
		text = "%s has no run under way on %s. To start one, run: regent trigger %[1]s\n"
	}
	return fmt.Sprintf(text, a.Name, n)
}
