package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

func newVoters() *cobra.Command {
	var t target
	var want []node.Name
	var loseData bool
	cmd := &cobra.Command{
		Use:         "voters [NODE…]",
		Annotations: changes(access.Viewer), // a change needs access.Admin
		Short:       "Show the voters, or change them while everything runs",
		Long: `The voters keep the records of the cluster. Without arguments, this command shows them.

To change the voters, name all nodes that should be voters afterwards: 1, 3 or 5. These nodes
must be running. No app stops. The data of apps moves to the new voters too.

The command returns when each new voter has a complete replica. If you interrupt the command, the
cluster finishes the change. To undo a change that waits for a dead node, name the old voters.

A majority of the voters must be up. If the majority is lost for good, run: regent recover`,
		Example: `  regent voters
  regent voters regent@a regent@b regent@d`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			for _, arg := range args {
				want = append(want, node.Name(arg))
			}
			if len(args) > 0 || loseData {
				t.needs = access.Admin
				if want, err = voters.CheckList(want); err != nil {
					return usage("voters", "%w", err)
				}
			}
			return t.run(forRequests, func(ctx context.Context, c *client) error {
				if len(args) > 0 {
					return c.changeVoters(ctx, want, loseData)
				}
				report, err := c.VoterReport(ctx)
				if err != nil {
					return err
				}
				doc, err := c.AwaitStatus(ctx)
				if err != nil {
					return err
				}
				return printResult(cmd, report, votersText(report, doc))
			})
		},
	}
	cmd.Flags().BoolVar(&loseData, "lose-data", false, "remove a dead voter even if it has the only replica of an app's stream")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

// voterAddresses returns the voters with their addresses, or nil if the first voter that is up does not name them.
func (c *client) voterAddresses(ctx context.Context, q status.Quorum) (all []config.Address) {
	ctx, cancel := context.WithTimeout(ctx, 2*service.AskMax)
	defer cancel()
	var report voters.Report
	if len(q.Up) > 0 && c.Service.Call(ctx, q.Up[0], service.Request{Verb: service.VerbVoters}, &report) == nil {
		for _, v := range report.Voters {
			all = append(all, config.Address(v.Seat))
		}
	}
	return all
}

func (c *client) changeVoters(ctx context.Context, want []node.Name, loseData bool) error {
	report, err := c.ChangeVoters(ctx, want, loseData)
	if err != nil {
		return err
	}
	advice := fmt.Sprintf("Now write the new voters into the configuration file on each machine:\n  servers: [%s]\n"+
		"With an outdated file, a voter that loses its disk may start a second cluster.\n", status.Join(want, ", "))
	return printResult(c.command, report, votersText(report, &status.Document{})+advice)
}

// votersText takes from the status which voters are only suspect.
func votersText(r voters.Report, doc *status.Document) string {
	var rows [][]string
	var lines []string
	var up, down []node.Name
	for _, v := range r.Voters {
		state, copy := "down", ""
		if v.Up {
			up, state, copy = append(up, v.Node), "up", "incomplete"
		} else {
			down = append(down, v.Node)
			if doc.Suspects(v.Node) {
				state = string(status.NodeSuspect)
			}
		}
		switch {
		case v.Complete:
			copy = "complete"
		case v.Empty:
			copy = "empty"
		case v.Up && !r.Quorum: // only a leader can tell
			copy = "unknown"
		}
		rows = append(rows, []string{string(v.Node), v.Role, state, copy, v.Client, v.Cluster})
		if len(v.OnlyCopy) > 0 {
			lines = append(lines, fmt.Sprintf("%s has the only replica of: %s", v.Node, oneLine(strings.Join(v.OnlyCopy, ", "))))
		}
	}
	after := time.Duration(r.AfterMS) * time.Millisecond
	switch {
	case len(doc.Quorum.LostDisks) > 0:
		lines = append(lines, doc.Quorum.Problem())
	case r.MajorityLost() && len(down) > 0:
		lines = append(lines, fmt.Sprintf("No quorum. Start %s. If the voters are lost for good, run: regent recover", status.Join(down, " or ")))
	case len(r.Want) > 0:
		lines = append(lines, fmt.Sprintf("The voters are changing to %s: %s.", voters.List(r.Want), oneLine(r.Step)))
	case len(down) > 0:
		successors := slices.Concat(r.Spares, slices.Repeat([]node.Name{"NEW"}, len(down)))[:len(down)]
		for _, note := range r.Notes {
			lines = append(lines, oneLine(note))
		}
		if len(r.Notes) == 0 && r.AfterMS >= 0 {
			lines = append(lines, fmt.Sprintf("A spare replaces a voter that has been down for %v.", after))
		}
		lines = append(lines, fmt.Sprintf("To replace %s now, run: %s %s", voters.List(down), voters.Command(up), status.Join(successors, " ")))
	case len(r.Spares) > 0:
		lines = append(lines, "Spares: "+voters.List(r.Spares))
	}
	return table("NODE ROLE STATE REPLICA CLIENT CLUSTER", rows) + strings.Join(append(lines, ""), "\n")
}

func newRecover() *cobra.Command {
	var t target
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue with the voters that are left, if most are lost for good",
		Long: `Lets the voters that are left continue alone. The command lists the risks, and asks first.
It needs the cookie.

Use it only if the other voters will never come back. If one of them can start again, start it:
then nothing is lost.

The voters that are left may lack the latest changes to the records and to the data of apps.
The command waits for the longest lease, and for at least 7 s, so that no second instance can start.
All apps start again, with much higher epochs. Afterwards, add voters with: regent voters NODE...`,
		Example: `  regent recover
  regent recover --yes`,
		RunE: func(*cobra.Command, []string) error {
			return t.run(forRequests, func(ctx context.Context, c *client) error {
				report, err := c.VoterReport(ctx)
				if err != nil {
					return err
				}
				survivor := report.Survivor()
				if report.IsEmpty(node.Name(c.nc.ConnectedServerName())) && !survivor.Empty { // that server may have no route to the survivor
					t.server, t.quiet = "tls://"+survivor.Client, true
					if c, err = t.dial(ctx, forRequests); err != nil {
						return err
					}
					defer c.close()
				}
				return c.recover(ctx, survivor.Node, yes)
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "don't ask: I promise that the lost voters are switched off")
	t.bind(cmd)
	return cmd
}

func (c *client) recover(ctx context.Context, n node.Name, yes bool) error {
	plan, err := c.Recover(ctx, n, nil)
	if err != nil {
		return err
	}
	if err := printf(c.command, "%s", recoveryText(plan)); err != nil {
		return err
	}
	if !yes && !c.confirmed(ctx, "Type yes to promise this and to recover: ") {
		return failure("recover", "not confirmed, so nothing has changed").WithHint("to recover without the question, run: regent recover --yes")
	}
	if plan, err = c.Recover(ctx, n, plan.Removed()); err != nil {
		return err
	}
	if _, err := c.AwaitVoters(ctx, plan.Voters); err != nil {
		return err
	}
	return printf(c.command, "Recovered. The voters are now: %s. All apps stop, and start again when the old leases have ended.\n"+
		"To add voters, run: %s NEW NEW\nThen write the voters into the key servers, in the file on each machine.\n", voters.List(plan.Voters), voters.Command(plan.Voters))
}

func (c *client) confirmed(ctx context.Context, prompt string) bool {
	text := readAnswer(ctx, c.command, prompt)
	if !strings.HasSuffix(text, "\n") {
		fmt.Fprintln(c.command.ErrOrStderr())
	}
	return isYes(text)
}

func recoveryText(plan voters.Recovery) string {
	lines := []string{fmt.Sprintf("The cluster will continue with %s, and give up %s.", voters.List(plan.Voters), voters.List(plan.Removed()))}
	add := func(shown bool, text ...string) {
		if shown {
			lines = append(lines, text...)
		}
	}
	for _, n := range plan.Empty {
		add(true, fmt.Sprintf("%s has no replica of the records. It keeps running, but not as a voter.", n))
	}
	add(true, "", "The risks:", "  - Writes that only the lost voters have are lost. A recent stop, drain or config apply may be undone.")
	add(plan.Partial, "  - The voter has restarted, so it can't list all streams. Each stream of an app may lack its last writes.",
		"    A stream loses all its data if only the lost voters had a replica.")
	add(len(plan.AtRisk) > 0, "  - These may lack their last writes: "+oneLine(strings.Join(plan.AtRisk, ", ")))
	add(len(plan.Gone) > 0, "  - These lose all their data: "+oneLine(strings.Join(plan.Gone, ", ")))
	add(true, "  - If the lost voters still run and are only cut off, they stay a second cluster. Each app then runs twice.",
		"    The same happens if other machines have become the voters while this one was down.", "")
	add(len(plan.Lost) > 0, "You promise that these voters are switched off: "+voters.List(plan.Lost)+".",
		"You also promise to empty their data directories before they start again.")
	add(len(plan.Empty) > 0, "You promise that these voters never start with their old data again: "+voters.List(plan.Empty)+".",
		"You also promise that the cluster does not run on other voters.")
	return strings.Join(lines, "\n") + "\n"
}
