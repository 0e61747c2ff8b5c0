package main

import (
	"github.com/spf13/cobra"

	"github.com/regent/regent/cmd/regent/internal/demo"
)

func newDemo() *cobra.Command {
	var fast bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Watch a failover between three nodes on this machine",
		Long: `Runs three real nodes on this machine, kills one, and shows what happens:
  - The nodes form a cluster, and the app starts.
  - The app's node dies, and another node takes over.
  - The first node returns and gets the app back.
  - A command moves the app.

The demo checks each step in the app's log and in the records of the cluster. The exit code is 1
if a step has failed.

The demo uses free ports and a temporary directory, and does not touch your configuration. It
leaves no process and no file behind.`,
		Example: `  regent demo
  regent demo --fast`,
		RunE: func(cmd *cobra.Command, _ []string) error { return demo.Run(cmd.Context(), cmd.OutOrStdout(), fast) },
	}
	cmd.Flags().BoolVar(&fast, "fast", false, "end after the failover")
	return cmd
}

// newDemoApp is the app that the nodes of the demo run.
func newDemoApp() *cobra.Command {
	return &cobra.Command{
		Use:     "demo-app FILE",
		Short:   "The app of the demo: it writes its starts and stops into a log",
		Example: `  regent demo-app myapp.log`,
		Hidden:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			return demo.App(cmd.Context(), args[0])
		},
	}
}
