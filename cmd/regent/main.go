// Command regent runs nodes and controls them. commands.go lists the commands, and says how to add one.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/regent/regent/internal/host/spool"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/singleton/foreground"
)

func main() {
	manager.Main()
	foreground.Main(connectWarden)
	ctx, stop := signal.NotifyContext(endOnHangup(context.Background()), os.Interrupt, syscall.SIGTERM)
	code := Main(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// Main runs one command and returns the exit code. The command stops when ctx ends.
func Main(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	root := newRoot()
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errOut)
	w := &waiter{}
	err := root.ExecuteContext(context.WithValue(ctx, waiterKey{}, w))
	if w.target != nil {
		w.stop()
		w.addCause(err)
		w.target.suggestNode(ctx, w.args, err)
	}
	if stderr, ok := root.ErrOrStderr().(*spool.Writer); ok {
		defer stderr.Flush()
	}
	return report(root.ErrOrStderr(), err)
}
