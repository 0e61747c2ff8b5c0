package main

import (
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
)

func newPause() *cobra.Command {
	duration := days(service.DefaultPause)
	f := orderFlags{Action: explain.Action{Verb: service.VerbPause}}
	cmd := &cobra.Command{
		Use:         "pause [APP]",
		Annotations: changes(access.Operator),
		Short:       "Hold failovers and moves back for a while; the apps keep running",
		Long: `Holds the automatic moves of one app, or of all apps. A paused app does not fail over, and does not
move back to a better node. If its node dies, the app stays down until that node is back or the
pause ends.

During a pause, a node that loses its lease still freezes or kills its apps. Your own
commands still move apps, and an app that crashes still restarts on its node.`,
		Example: `  regent pause --for 30m --reason "network maintenance"
  regent pause myapp`,
		PreRunE: cobra.MatchAll(readApp(&f.App), readDuration(&f.Action, &duration)),
		RunE:    f.give,
	}
	cmd.Flags().Var(&duration, "for", "end the pause by itself after `DUR`")
	addReasonFlag(cmd, &f.Action)
	f.bind(cmd)
	return cmd
}

func newResume() *cobra.Command {
	f := orderFlags{Action: explain.Action{Verb: service.VerbResume}}
	cmd := &cobra.Command{
		Use:         "resume [APP]",
		Annotations: changes(access.Operator),
		Short:       "End a pause, so that apps fail over and move back again",
		Long: `Ends the pause of one app, or the pause of the whole cluster. The command lists the moves that
had to wait. If a move is still needed, it happens now.

If an app would then fail over to an incomplete copy of its data, the command changes nothing,
unless you add --lose-data. When a pause ends by itself, such an app fails over as usual.`,
		Example: `  regent resume
  regent resume myapp`,
		PreRunE: readApp(&f.App),
		RunE:    f.give,
	}
	cmd.Flags().BoolVar(&f.LoseData, "lose-data", false, loseDataAtStart)
	f.bind(cmd)
	return cmd
}
