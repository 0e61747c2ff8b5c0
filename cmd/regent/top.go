package main

import (
	"context"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/top"
	"github.com/regent/regent/policy/access"
)

func newTop() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:         "top",
		Annotations: changes(access.Viewer), // actions and logs need access.Operator
		Short:       "Show the cluster live in the terminal",
		Long: `Shows all apps and nodes, problems first, and keeps the screen up to date.

Keys:
  ↑ ↓ or j k  choose an app or a node      Tab  switch between apps and nodes
  w or Enter  why does the app run there?  l    the app's logs
  t           move the app (takeover)      d    drain the node, or undrain it
  /           filter the apps              p    list all problems
  q           go back, or quit

Before t and d change anything, they show what will happen, and ask.`,
		Example: `  regent top
  NO_COLOR=1 regent top --creds ~/alice`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !isTerminal(cmd.OutOrStdout()) || os.Getenv("TERM") == "dumb" {
				return usage("top", "this command needs a terminal").WithHint("over ssh, add -t. For a script, run: regent status --watch")
			}
			return t.run(forRequests, func(ctx context.Context, c *client) (err error) {
				ctx, end := c.cancelOnLoginRefusal(ctx, &err)
				defer end()
				o := top.Options{MayAct: slices.Contains(c.role().Verbs(), service.VerbTakeover), Colours: acceptsEscapes(cmd.OutOrStdout())}
				return top.Run(ctx, top.Remote{Watcher: c.newWatcher(), MayReadLogs: c.mayReadLogs()}, o)
			})
		},
	}
	t.bindLogin(cmd)
	return cmd
}
