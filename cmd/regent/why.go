package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
)

// newWhy fetches the status and the history. policy/explain/why.go makes the answer from them.
func newWhy() *cobra.Command {
	var t target
	var app policy.App
	var names []string
	cmd := &cobra.Command{
		Use:         "why APP",
		Annotations: reads(access.Viewer),
		Short:       "Explain why an app runs where it runs, or does not run",
		Long: `Explains why an app runs on its node, or why it runs nowhere. For each other node in the app's
list, the command says why that node was not chosen. It also shows how long each step of the
last move took. From the role operator on, it adds the last lines of an app that has failed.

With --without, the command says what would happen to the app if those nodes went down now.`,
		Example: `  regent why myapp
  regent why myapp --without regent@a
  regent why myapp --json`,
		PreRunE: readApp(&app),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var without []node.Name
			if cmd.Flags().Changed("without") {
				if without, err = parseNodeList("--without", names); err != nil {
					return err
				}
			}
			return t.run(forRequests, func(ctx context.Context, c *client) error {
				doc, err := c.statusWithSingletons(ctx)
				if err != nil {
					return err
				}
				a, err := remote.RequireApp(doc, app)
				if err != nil {
					return err
				}
				if without != nil && a.IsFunction() {
					return failure("why", "--without does not work for a function of a Go program").WithHint("a standby takes over. To list them, run: regent why " + string(app))
				}
				if without != nil && a.Singleton {
					return failure("why", "--without does not work for a name of regent run").WithHint("the first standby takes over. To see it, run: regent why " + string(app))
				}
				if without != nil {
					if err := remote.CheckNodesExist(doc, without); err != nil {
						return err
					}
					why := explain.WhyWithout(doc, a, without)
					return printResult(cmd, why, why.Text())
				}
				why := explain.WhyOf(doc, a)
				why.Excerpts = c.excerpts(ctx, doc, explain.ExcerptsOfWhy(a))
				ctx, cancel := context.WithTimeout(ctx, historyMax)
				defer cancel()
				events, missing, err := c.historyByTime(ctx, kv.EventFilter{App: app, WithNodes: true, LastMove: true})
				if err != nil {
					defer t.warn("the history has not answered in time, so the last move is missing", "run: regent events --app "+string(app))
				}
				why.AddLastMove(events)
				why.Missing = missing
				defer c.warnMissing(why.Missing)
				return printResult(cmd, why, why.Text())
			})
		},
	}
	cmd.Flags().StringSliceVar(&names, "without", nil, "forecast what happens if these `NODES` go down; separate them by commas")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

// historyMax is how long "regent why" waits for the history. The rest of the answer is useful without it.
const historyMax = 3 * time.Second
