package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newPlan() *cobra.Command {
	var t target
	var names []string
	cmd := &cobra.Command{
		Use:         "plan --down NODE[,NODE...]",
		Annotations: reads(access.Viewer),
		Short:       "Forecast a failure: show where the apps would go if nodes went down",
		Long: `Shows where each app would run if the given nodes went down now, and how long the app would be
down. It also shows which apps no node could run, and whether the quorum would be lost.
The command changes nothing.

To preview a change of the configuration, run: regent apply FILE --dry-run`,
		Example: `  regent plan --down regent@a
  regent plan --down regent@a,regent@b --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			down, err := parseNodeList("--down", names)
			if err != nil {
				return err
			}
			return t.runWithStatus(func(_ context.Context, _ *client, doc *status.Document) error {
				if err := remote.CheckNodesExist(doc, down); err != nil {
					return err
				}
				plan := explain.PlanFor(doc, down...)
				return printResult(cmd, plan, planText(&plan, paletteFor(cmd.OutOrStdout())))
			})
		},
	}
	cmd.Flags().StringSliceVar(&names, "down", nil, "assume that these `NODES` go down; separate them by commas")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

// parseNodeList returns the nodes of a flag, sorted. There must be at least one.
func parseNodeList(flag string, names []string) (nodes []node.Name, _ error) {
	if len(names) == 0 {
		return nil, usage(flag, "name at least one node").WithHint("to list the nodes, run: regent nodes")
	}
	for _, name := range names {
		n, err := node.Parse(name)
		if err != nil {
			return nil, usage(flag, "%w", err)
		}
		nodes = append(nodes, n)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes), nil
}

func planText(p *explain.Plan, colours palette) string {
	var rows [][]string
	var tones []explain.Tone
	var notes strings.Builder
	for _, f := range p.Apps {
		now, then, down, t := string(f.Now), cmp.Or(string(f.Then), status.Join(f.LocalOn, " ")), "", explain.Normal
		switch f.Fate {
		case explain.FateMoves:
			if down, t = f.Downtime(), explain.Warning; f.Reason != "" {
				down = "maybe until repaired"
				t = explain.Alarm
			}
			if f.Reason != "" || f.LagMS > 0 || f.TriesFirst != "" {
				notes.WriteString(oneLine(f.Sentence()) + "\n")
			}
		case explain.FateHomeless:
			then, down, t = "no home", "until repaired", explain.Alarm
			if p.QuorumOK { // otherwise the first line gives the reason
				notes.WriteString(oneLine(f.Sentence()) + "\n")
			}
		}
		rows, tones = append(rows, []string{string(f.App), string(f.Fate), now, then, down}), append(tones, t)
	}
	if slices.Contains(tones, explain.Warning) {
		notes.WriteString("DOWN_FOR: " + explain.DowntimeHelp + "\n")
	}
	head := fmt.Sprintf("without %s, %s", status.Join(p.Down, " and "), p.Quorum)
	if !p.QuorumOK {
		head = colours.paint(explain.Alarm, head)
	}
	return head + "\n\n" + colours.table("APP FATE NOW THEN DOWN_FOR", rows, tones) + notes.String()
}
