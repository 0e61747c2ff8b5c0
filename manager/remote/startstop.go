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
	return service.Request{Verb: service.VerbStart, App: a.App, Type: a.Type, Cluster: a.On == ""}
}

func (start) do(ctx context.Context, o *Order) error {
	if err := o.c.askAny(ctx, o.Before, o.request()); err != nil {
		return err
	}
	after := o.c.statusAfter(ctx, o.Before)
	o.reach(Started{App: o.App, Now: after.FindApp(o.App)})
	return nil
}

// Started is the result of a start.
type Started struct {
	App policy.App
	Now *status.App // nil if no node has answered after the start
}

// Text says where the app runs.
func (s Started) Text() string {
	a := s.Now
	switch {
	case a == nil:
		return fmt.Sprintf("%s is started\n", s.App)
	case len(a.RunningOn) > 0:
		return fmt.Sprintf("%s runs on %s\n", a.Name, status.Join(a.RunningOn, ", "))
	case a.Node == "":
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
	if err := o.c.askAny(ctx, o.Before, o.request()); err != nil {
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
	o.reach(Stopped{App: o.App})
	return nil
}

// Stopped is the result of a stop.
type Stopped struct{ App policy.App }

// Text says how to start the app again.
func (s Stopped) Text() string {
	return fmt.Sprintf("%s is stopped, and stays stopped when nodes restart. To start it, run: regent start %[1]s\n", s.App)
}

// restart restarts the instances of an app one after the other. If one fails, the rest keep running.
type restart struct{ aboutApp }

func (restart) check(o *Order) error {
	if len(o.app().Hosts()) == 0 {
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
		o.reach(Restarted{Was: o.app(), Node: n})
	}
	return nil
}

// Restarted is the result of a restart on one node.
type Restarted struct {
	Was  *status.App
	Node node.Name
}

// Text tells a restart from the end of a job's run.
func (r Restarted) Text() string {
	a, text := r.Was, "%s restarted on %s\n"
	if a.InRun() && a.Together == nil {
		text = "the run of %s on %s has ended. The job stays scheduled\n"
	} else if a.Job != nil && a.Together == nil {
		text = "%s has no run under way on %s. To start one, run: regent trigger %[1]s\n"
	}
	return fmt.Sprintf(text, a.Name, r.Node)
}
