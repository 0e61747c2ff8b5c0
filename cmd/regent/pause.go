package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

func newPause() *cobra.Command {
	var t target
	duration := days(service.DefaultPause)
	r := service.Request{Verb: service.VerbPause}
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
		PreRunE: cobra.MatchAll(readApp(&r.App), readDuration(&r, &duration)),
		RunE: t.giveOrder(&r, func(_, after *status.Document) string {
			text := fmt.Sprintf("paused for %v", time.Duration(duration))
			if p := findPause(after, r.App); p != nil {
				text = explain.PauseSentence(*p, time.Local)
			}
			return text + "\n"
		}),
	}
	cmd.Flags().Var(&duration, "for", "end the pause by itself after `DUR`")
	addReasonFlag(cmd, &r)
	t.bind(cmd)
	return cmd
}

func newResume() *cobra.Command {
	var t target
	r := service.Request{Verb: service.VerbResume}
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
		PreRunE: readApp(&r.App),
		RunE: t.giveOrder(&r, func(before, after *status.Document) string {
			return resumedText(before, after, r.App)
		}),
	}
	cmd.Flags().BoolVar(&r.LoseData, "lose-data", false, loseDataAtStart)
	t.bind(cmd)
	return cmd
}

// findPause returns the pause of an app, or that of the whole cluster if app is empty. It returns nil if
// there is none. The status may be nil.
func findPause(doc *status.Document, app policy.App) *status.Pause {
	if doc != nil {
		if i := slices.IndexFunc(doc.Pauses, func(p status.Pause) bool { return p.Order.Name == string(app) }); i >= 0 {
			return &doc.Pauses[i]
		}
	}
	return nil
}

func resumedText(before, after *status.Document, app policy.App) string {
	var text strings.Builder
	if p := findPause(before, app); p != nil {
		fmt.Fprintf(&text, "resumed. %s\n", oneLine(status.HeldBack(p.HeldBack)))
	} else {
		text.WriteString("there was no such pause: no change\n")
	}
	if after != nil {
		for _, p := range after.Pauses {
			text.WriteString("still " + explain.PauseSentence(p, time.Local) + "\n")
		}
	}
	return text.String()
}
