// Package peer (not for users) runs the node of a program that uses the module's root package with a list of peers.
//
// By default the node runs among the program's goroutines. After Main, it runs in a child process. Then neither busy goroutines
// nor a pause of the program delay a renewal, and the node reports a crash of the program at once. So the lease can be shorter.
//
// In both ways the node cancels a function when the lease runs out, and package late has the rule for one that does not return.
// The kernel ends a node that stands still. If that is the child, the kernel also ends a program whose function runs: see leash_linux.go.
package peer

import (
	"context"
	"log/slog"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/applying/program"
)

// Function is the code of a program.Function.
type Function func(context.Context, manager.Start) error

// Settings are the fields of the root package's Cluster, after their check.
type Settings struct {
	Peers       program.Peers
	Cookie, Dir string
	Timing      program.Timing
	Functions   []program.Function
}

// Program is one peer.
type Program struct {
	Settings
	Code   map[string]Function
	OnLate func(name string) // may be nil
	Log    *slog.Logger
	Show   func(View) // is called at least after each change, and must not block
}

// Run runs the node until ctx ends. The error says why it has ended earlier.
func (p Program) Run(ctx context.Context) error {
	rule := &late.Rule{Log: p.Log, Instead: p.OnLate}
	if Place() == program.InChild {
		return p.runInChild(ctx, rule)
	}
	return p.runInProgram(ctx, rule)
}

func (p Program) runInProgram(ctx context.Context, rule *late.Rule) error {
	o, err := p.options(rule.EndsProgram(), rule.Enforce)
	if err != nil {
		return err
	}
	o.Logger = p.Log
	v := &viewer{settings: p.Settings, show: p.Show}
	for name := range p.Code {
		o.Apps[name] = v.app(func(ctx context.Context, s manager.Start) error { return p.start(ctx, s, rule)() })
	}
	if v.node, err = manager.New(o); err != nil {
		return err
	}
	return errorOf(v.run(ctx))
}

// start calls a function. await() returns when that has returned, or the program has given it up.
func (p Program) start(ctx context.Context, s manager.Start, rule *late.Rule) (await func() error) {
	name := string(s.App)
	return rule.Start(name, func() <-chan error {
		return run.Call("Run", p.Log.With("app", name), func() error { return p.Code[name](ctx, s) })
	})
}
