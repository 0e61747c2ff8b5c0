package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/resource/service"
)

// body is the part of an app that runs.
type body interface {
	refusal() error
	problems() Problems
	runner(*site) run.Runner
}

// bodyOf decides the kind of an app. If an app also exists in Go, its command is ignored.
func bodyOf(d Definition) body {
	switch {
	case d.InGo != nil:
		return inGo{d}
	case d.Compose != "":
		return project{unit{d}}
	case d.Unit != "":
		return unit{d}
	case len(d.Command) > 0:
		return command{d}
	}
	return none{d}
}

// inGo runs inside the node's process.
type inGo struct{ Definition }

func (b inGo) refusal() error {
	switch {
	case b.Compose != "":
		return fmt.Errorf("app %s is written in Go. Remove its key compose", b.Name)
	case b.Unit != "":
		return fmt.Errorf("app %s is written in Go. Remove its unit", b.Name)
	case b.checksNeedProcesses():
		return fmt.Errorf("app %s is written in Go, so it can't have exec or notify checks. Use http or tcp", b.Name)
	case b.Limits != policy.Limits{}:
		return fmt.Errorf("app %s is written in Go and shares the node's process. Remove its limits", b.Name)
	}
	return nil
}

func (inGo) problems() Problems { return nil }

func (b inGo) runner(s *site) run.Runner {
	r := s.goRunner(b.InGo)
	r.Handovers = s.Handovers
	if s.Logins != nil && !b.NoLogin {
		r.Prepare = s.Logins.ForGo
	}
	return r
}

// command is a program that the node starts.
type command struct{ Definition }

func (b command) refusal() error { return b.refuseUser() }

func (b command) problems() Problems {
	return append(b.examineProgram("command", b.process()), b.limitProblems()...)
}

func (b command) limitProblems() Problems {
	if b.NodeRun == "" { // the answer depends on the node's own cgroup
		return nil
	}
	return unusableIf(osproc.Limits{Limits: b.Limits, NodeRun: b.NodeRun}.Check(), "limits", "")
}

func (b command) runner(s *site) run.Runner { return s.withLogin(s.processRunner(b.process())) }

// unit is a service that systemd starts for the node.
type unit struct{ Definition }

func (b unit) refusal() error { return b.refuseUser() }

func (b unit) problems() Problems {
	fault, err := b.process().Examine(b.Hurry)
	if parts, ok := errors.AsType[systemdunit.MissingParts](err); ok {
		if disks(b).groupMayAttach() { // an earlier member may bring them
			return nil
		}
		err = parts.Joined
	}
	found := problemIf(err, "unit", b.Unit, fault)
	if b.groupMayMount() {
		return b.unlessMountedLater(found)
	}
	return found
}

func (b unit) runner(s *site) run.Runner { return s.withLogin(s.processRunner(b.process())) }

// project is a Docker Compose project, which the node holds like a unit.
type project struct{ unit }

func (b project) problems() Problems {
	fault, err := b.process().Examine(b.Hurry)
	if _, ok := errors.AsType[compose.Lack](err); ok {
		err = compose.Beside(err, b.neighbours(), b.Hurry)
	}
	found := problemIf(err, "compose", b.Compose, fault)
	if b.groupMayMount() {
		return b.unlessMountedLater(found)
	}
	return found
}

// none is the body of an app that only holds resources.
type none struct{ Definition }

func (none) refusal() error { return nil }

func (none) problems() Problems { return nil }

func (b none) runner(s *site) run.Runner {
	if b.checksNeedProcesses() {
		return osproc.Idle{Runner: s.processRunner(b.process())}
	}
	return s.goRunner(func() run.Application {
		return run.Func(func(ctx context.Context, _ run.Start) error { <-ctx.Done(); return nil })
	})
}

// process says how the app's command, unit or project starts and stops.
func (d Definition) process() osproc.Command {
	c := osproc.Command{App: d.App, Routine: d.Routine}
	c.IsNeeded = d.Unit != "" && d.Config != nil && len(d.Config.NeededBy(d.Name)) > 0
	if d.Schedule.IsSet() {
		c.Kind = service.Job
	} else if d.IsOneshot() {
		c.Kind = service.Oneshot
	} else if d.NodeRun != "" {
		c.Kind = service.Daemon
	}
	return c
}

func (d Definition) checksNeedProcesses() bool {
	return d.Checks.Ready.NeedsCommand() || d.Checks.Health.NeedsCommand()
}

func (d Definition) refuseUser() error {
	if err := d.user().Check(); err != nil {
		return fmt.Errorf("app %s: %w. Run the node as root, or remove user and group from the app", d.Name, err)
	}
	return nil
}
