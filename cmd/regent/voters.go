package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

func newVoters() *cobra.Command {
	var t target
	r := service.Request{Verb: service.VerbSetVoters}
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
				r.Voters = append(r.Voters, node.Name(arg))
			}
			if len(args) > 0 || r.LoseData {
				t.needs = access.Admin
				if r.Voters, err = voters.CheckList(r.Voters); err != nil {
					return usage("voters", "%w", err)
				}
			}
			return t.run(forRequests, func(ctx context.Context, c *client) error {
				if len(args) > 0 {
					return c.changeVoters(ctx, r)
				}
				report, err := c.voterReport(ctx)
				if err != nil {
					return err
				}
				doc, err := c.status(ctx)
				if err != nil {
					return err
				}
				return printResult(cmd, report, votersText(report, doc))
			})
		},
	}
	cmd.Flags().BoolVar(&r.LoseData, "lose-data", false, "remove a dead voter even if it has the only replica of an app's stream")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

// findVoter returns a voter that is up.
func (c *client) findVoter(ctx context.Context) (node.Name, status.Quorum, error) {
	doc, err := c.status(ctx)
	switch {
	case err != nil:
		return "", status.Quorum{}, err
	case doc.Quorum.Mode == status.External:
		return "", doc.Quorum, failure(title(c.command), "the cluster uses an external NATS, so it has no voters").withHint("to see the servers, run: regent doctor")
	case slices.Contains(doc.Quorum.Up, doc.Node):
		return doc.Node, doc.Quorum, nil
	}
	return cmp.Or(cmp.Or(doc.Quorum.Up...), node.Name(c.nc.ConnectedServerName())), doc.Quorum, nil
}

// voterReport asks until a voter answers. During a change, a voter may stop its server at any time.
func (c *client) voterReport(ctx context.Context) (report voters.Report, _ error) {
	for begun := time.Now(); ; {
		n, _, err := c.findVoter(ctx)
		if err != nil {
			return report, err
		}
		attempt, cancel := context.WithTimeout(ctx, 2*service.AskMax)
		err = c.svc.Call(attempt, n, service.Request{Verb: service.VerbVoters}, &report)
		cancel()
		if err == nil || service.Code(err) == service.CodeForbidden || time.Since(begun) > reachMax || !bus.Sleep(ctx, retryPause) {
			return report, requestError(n, service.VerbVoters, err)
		}
	}
}

// voterAddresses returns the voters with their addresses, or nil if the first voter that is up does not name them.
func (c *client) voterAddresses(ctx context.Context, q status.Quorum) (all []config.Address) {
	ctx, cancel := context.WithTimeout(ctx, 2*service.AskMax)
	defer cancel()
	var report voters.Report
	if len(q.Up) > 0 && c.svc.Call(ctx, q.Up[0], service.Request{Verb: service.VerbVoters}, &report) == nil {
		for _, v := range report.Voters {
			all = append(all, config.Address(v.Seat))
		}
	}
	return all
}

func (c *client) changeVoters(ctx context.Context, r service.Request) error {
	n, quorum, err := c.findVoter(ctx)
	if err != nil {
		return err
	}
	if len(quorum.Up) < quorum.Needed() && !quorum.OK {
		return &ExitError{
			Code: exitNoCluster, What: "voters", Err: fmt.Errorf("no quorum: %s must be up for a change, but %s is down", status.Counted(quorum.Needed(), "voter"), voters.List(quorum.Down())),
			Hint: "start a voter that is down. If they are lost for good, run: regent recover",
		}
	}
	if e, failed := errors.AsType[*ExitError](c.ask(ctx, n, r, nil)); failed {
		e.What = "voters"
		return e
	}
	report, err := c.awaitVoters(ctx, r.Voters)
	if err != nil {
		return err
	}
	advice := fmt.Sprintf("Now write the new voters into the configuration file on each machine:\n  servers: [%s]\n"+
		"With an outdated file, a voter that loses its disk may start a second cluster.\n", status.Join(r.Voters, ", "))
	return printResult(c.command, report, votersText(report, &status.Document{})+advice)
}

// awaitVoters waits until a change is done.
func (c *client) awaitVoters(ctx context.Context, want []node.Name) (voters.Report, error) {
	done := func() {}
	defer func() { done() }()
	for agreed := time.Now(); ; bus.Sleep(ctx, retryPause) {
		report, err := c.voterReport(ctx)
		var now []node.Name
		for _, v := range report.Voters {
			now = append(now, v.Node)
		}
		switch {
		case ctx.Err() != nil:
			return report, failure(title(c.command), "%w", context.Cause(ctx)).withHint("the cluster keeps working on the change. To watch it, run: regent voters")
		case err != nil, len(report.Want) == 0 && slices.Equal(now, want):
			return report, err
		case slices.Equal(report.Want, want):
			agreed = time.Now()
		case time.Since(agreed) > reachMax/2: // a voter may hear of the change a moment later
			return report, failure(title(c.command), "the cluster has other voters now: a new voter went down, or somebody else has changed them").
				withHint("to see the voters, run: regent voters. To see the cause, run: regent events")
		}
		text, _ := strings.CutPrefix(report.Step, "waiting for ")
		if text == report.Step {
			text = strings.TrimSuffix("the change of voters: "+text, ": ")
		}
		done()
		done = waitsFor(ctx, step{text: text})
	}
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
				report, err := c.voterReport(ctx)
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
	var plan voters.Recovery
	ask := func(confirmed []node.Name) error { // c.ask would wait for a quorum
		for begun := time.Now(); ; {
			err := c.svc.Call(ctx, n, service.Request{Verb: service.VerbRecover, Lost: confirmed}, &plan)
			if service.Code(err) != service.CodeUnavailable || time.Since(begun) > reachMax || !bus.Sleep(ctx, retryPause) {
				return requestError(n, service.VerbRecover, err)
			}
		}
	}
	if err := ask(nil); err != nil {
		return err
	}
	if err := printf(c.command, "%s", recoveryText(plan)); err != nil {
		return err
	}
	if !yes && !c.confirmed(ctx, "Type yes to promise this and to recover: ") {
		return failure("recover", "not confirmed, so nothing has changed").withHint("to recover without the question, run: regent recover --yes")
	}
	if err := ask(plan.Removed()); err != nil {
		return err
	}
	if _, err := c.awaitVoters(ctx, plan.Voters); err != nil {
		return err
	}
	return printf(c.command, "Recovered. The voters are now: %s. All apps stop, and start again when the old leases have ended.\n"+
		"To add voters, run: %s NEW NEW\nThen write the voters into the key servers, in the file on each machine.\n", voters.List(plan.Voters), voters.Command(plan.Voters))
}

func (c *client) confirmed(ctx context.Context, prompt string) bool {
	defer waitsForUser(ctx)()
	fmt.Fprint(c.command.ErrOrStderr(), prompt)
	text, _ := runInterruptibly(ctx, func() (string, error) { return bufio.NewReader(c.command.InOrStdin()).ReadString('\n') })
	if !strings.HasSuffix(text, "\n") {
		fmt.Fprintln(c.command.ErrOrStderr())
	}
	return slices.Contains([]string{"yes", "y"}, strings.ToLower(strings.TrimSpace(text)))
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
