package main

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
)

// newWhy fetches the status and the history. policy/status/why.go makes the answer from them.
func newWhy() *cobra.Command {
	var f whyFlags
	cmd := &cobra.Command{
		Use:   "why APP",
		Short: "Explain why an app runs where it runs, or does not run",
		Long: `Explains where an app runs and why, and for every other node of its list why the app does not run
there. It also shows each step of the last move, with the time that it took.`,
		Example: `  regent why myapp
  regent why myapp --json`,
		Args: arguments(false, "APP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			app, err := parseAppArg(cmd, args[0])
			if err != nil {
				return err
			}
			return f.run(cmd, app)
		},
	}
	f.target.bind(cmd)
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON")
	return cmd
}

type whyFlags struct {
	target
	json bool
}

func (f *whyFlags) run(cmd *cobra.Command, name policy.App) error {
	ctx := cmd.Context()
	c, err := f.open(ctx, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer c.close()
	d, a, err := c.appStatus(ctx, name)
	if err != nil {
		return err
	}
	w := d.Explain(a)
	ctx, cancel := context.WithTimeout(ctx, historyMax)
	defer cancel()
	events, _ := c.historyByTime(ctx, kv.EventFilter{})
	w.AddLastMove(events)
	if f.json {
		return printJSON(cmd.OutOrStdout(), w)
	}
	_, err = io.WriteString(cmd.OutOrStdout(), w.Text())
	return failed("why", err)
}

// historyMax is how long "regent why" waits for the history. Without a quorum there is no history,
// but the rest of the answer is still useful.
const historyMax = 3 * time.Second
