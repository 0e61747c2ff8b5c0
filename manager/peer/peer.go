// Package peer (not for users) runs the node of a program that uses the module's root package.
//
// On Linux the node runs in a child process. So neither busy goroutines nor a pause of the program delay a renewal,
// and the node reports a crash of the program at once. What keeps a function from running beside its successor?
//
//   - When the lease runs out, the node cancels the function. If that does not return in time, the node holds the whole
//     program still. The rules for frozen apps then let it go on, or kill it: see standin_linux.go and hold_linux.go.
//   - If the node dies, or its kernel timer kills it, the kernel kills a program whose function runs: see leash_linux.go.
//
// Where no child can start, or may hold the program, the node runs inside the program, and has a longer lease.
package peer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/applying/program"
)

// Function is the code of a program.Function.
type Function func(context.Context, manager.Start) error

// Settings are the fields of the root package's Cluster, after their check.
type Settings struct {
	Peers        program.Peers
	Cookie, Dir  string
	Lease, Grace time.Duration // 0: the default
	Functions    []program.Function
}

// Program is one peer.
type Program struct {
	Settings
	Code map[string]Function
	Log  *slog.Logger // may be nil
	Show func(View)   // is called after each change, and must not block
}

// errNoChild is wrapped if the node has not begun in a child process.
var errNoChild = errors.New("the node can't run in a child process")

// Run runs the node until ctx ends. The error says why it has ended earlier.
func (p Program) Run(ctx context.Context) error {
	p.Log = cmp.Or(p.Log, slog.Default())
	err := p.runInChild(ctx)
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, errors.ErrUnsupported):
	case errors.Is(err, errNoChild):
		p.Log.Warn("the node runs inside this program, so the default lease is longer, and a failover slower", "cause", err)
	default:
		return err
	}
	return p.runInProgram(ctx)
}

func (p Program) runInProgram(ctx context.Context) error {
	o, _, err := p.options(program.InProgram)
	if err != nil {
		return err
	}
	o.Logger = p.Log
	for name, f := range p.Code {
		o.Apps[name] = func() manager.Application { return manager.Func(f) }
	}
	n, err := manager.New(o)
	if err != nil {
		return err
	}
	return errorOf(runAndShow(ctx, &viewer{node: n, show: p.Show}))
}
