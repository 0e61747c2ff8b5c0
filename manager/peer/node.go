package peer

// This file has the options of the node, wherever that runs.

import (
	"errors"
	"fmt"
	"strings"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/applying/program"
)

// options lack the code of the apps. The node calls isLate() when the time of a function is over.
func (s Settings) options(endsProgram bool, isLate func(name, why string)) (manager.Options, error) {
	config, err := unstable.ParseConfig(program.Config(s.Peers, s.Timing, s.Functions))
	if err != nil {
		return manager.Options{}, err
	}
	cookie, err := manager.NewCookie(s.Cookie)
	if err != nil {
		return manager.Options{}, err
	}
	o := manager.Options{
		Name: string(s.Peers.Self.Node), Config: config, Cookie: cookie, DataDir: s.Dir,
		Apps: map[string]func() manager.Application{}, Grace: s.Timing.Grace, FollowDeployments: true,
		Settings: unstable.Settings{Warden: unstable.WardenOff, Peers: s.Peers.Nodes(), FinishRuns: s.Timing.StopTimeout()},
	}
	for _, f := range s.Functions {
		o.Start = append(o.Start, manager.StartRequest{App: manager.App(f.Name)})
	}
	abort := func(app manager.App, reason error) { isLate(string(app), s.whyLate(app, reason)) }
	if endsProgram {
		o.EndProgram = abort
	} else {
		o.Abort = abort
	}
	return o, nil
}

func (s Settings) whyLate(app manager.App, reason error) string {
	if errors.Is(reason, run.ErrStopTimeout) {
		return fmt.Sprintf("the function %s has ignored a planned stop for more than %v", app, s.Timing.StopTimeout())
	}
	return fmt.Sprintf("the function %s has not returned by the end of the lease, and another peer may take it", app)
}

func errorOf(exit manager.Exit) error {
	return errors.New(strings.TrimSuffix(exit.Reason+": "+program.Hint(exit.Hint), ": "))
}
