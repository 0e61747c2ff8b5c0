// Command embedded is a Go program that is a node itself. README.md says how to run it.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/regent/regent/manager"
)

func main() {
	manager.Main() // the node's warden runs this program too, and never returns from here
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run runs a node until ctx ends, and returns the exit code.
func run(ctx context.Context, args []string, out, errOut io.Writer) int {
	n, err := newNode(args, out, errOut)
	if err != nil {
		fmt.Fprintln(errOut, "embedded:", err)
		return manager.ExitConfig
	}
	exit := n.Run(ctx)
	if exit.Code != manager.ExitOK {
		fmt.Fprintf(errOut, "embedded: %s\n", exit.Reason)
	}
	return exit.Code
}

// newNode makes a node from the command line and the configuration and cookie files.
func newNode(args []string, out, errOut io.Writer) (*manager.Node, error) {
	fs := flag.NewFlagSet("embedded", flag.ContinueOnError)
	fs.SetOutput(errOut)
	var files []string
	o := manager.Options{Start: []manager.StartRequest{{App: "counter"}}}
	o.Apps = map[string]func() manager.Application{"counter": func() manager.Application { return &counter{out: out} }}
	fs.StringVar(&o.Name, "name", "", "`name@host` of this node")
	fs.StringVar(&o.DataDir, "data", "", "directory of its data (default below $XDG_STATE_HOME)")
	cookieFile := fs.String("cookie-file", "embedded.cookie", "secret of the cluster; made if it is missing")
	fs.Func("config", "configuration `file`; repeatable, later ones win", func(f string) error {
		files = append(files, f)
		return nil
	})
	err := fs.Parse(args)
	if err != nil {
		return nil, err
	}
	if o.Config, err = manager.LoadConfig(files...); err != nil {
		return nil, err
	}
	if o.Cookie, err = manager.LoadCookie(*cookieFile); err != nil {
		return nil, err
	}
	return manager.New(o)
}
