package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func newAccept() *cobra.Command {
	var t target
	var on node.Name
	var yes bool
	r := service.Request{Verb: service.VerbReset, AcceptData: true}
	cmd := &cobra.Command{
		Use:         "accept APP [--on NODE]",
		Annotations: changes(access.Operator),
		PreRunE:     readApp(&r.App),
		Short:       "Let an app start on the data that one node has",
		Long: `Declares the data on one node to be the app's current data, although it is missing, foreign, old or incomplete.
Use it after you have restored a backup or replaced a disk, or if the last owner is lost for good.
The command says what may be lost, and asks.

The next start of the app is on that node. From then on, the data of all other nodes counts as old,
until it has been copied again. For a group, the command covers all its apps.

The app must not run on another node. A stopped app stays stopped.`,
		Example: `  regent accept wiki --on regent@b`,
		RunE: func(*cobra.Command, []string) error {
			return t.run(forRequests, func(ctx context.Context, c *client) error { return c.accept(ctx, r, on, yes) })
		},
	}
	cmd.Flags().StringVar((*string)(&on), "on", "", "accept the data of `NODE` (default: the node on this machine)")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "don't ask")
	t.bind(cmd)
	return cmd
}

func (c *client) accept(ctx context.Context, r service.Request, on node.Name, yes bool) error {
	doc, a, err := c.appStatus(ctx, r.App)
	if err != nil {
		return err
	}
	if on, err = c.nodeOrLocal(on); err != nil {
		return err
	}
	switch {
	case !doc.Quorum.OK:
		return &ExitError{Code: exitNoCluster, What: "accept", Err: errors.New(doc.Quorum.Problem())}
	case requests.WhyNotAccept(a, on) != "":
		return cmp.Or(checkNodesExist(doc, []node.Name{on}), error(failure("accept", "%s", requests.WhyNotAccept(a, on))))
	case !doc.FindNode(on).State.Alive():
		return failure("accept", "%s is not up", on).withHint("start regent there")
	}
	if err := printf(c.command, "%s", lossText(doc, a, on)); err != nil {
		return err
	}
	if !yes {
		if err := confirm(c.command, fmt.Sprintf("Accept the data of %s?", on)); err != nil {
			return err
		}
	}
	if err := c.ask(ctx, on, r, nil); err != nil {
		return err
	}
	text := fmt.Sprintf("The data of %s is accepted, and %s starts there. To follow it, run: regent why %[2]s\n", on, a.Name)
	if !a.ShouldRun() {
		text = fmt.Sprintf("The data of %s is accepted. To start the app there, run: regent start %s\n", on, a.Name)
	}
	if slices.ContainsFunc(a.Candidates, func(c status.Candidate) bool { return c.Node != on && c.Standing == status.StandingFailed }) {
		text += fmt.Sprintf("Other nodes have refused the app. When it runs, and they have the same data, run: regent reset %s\n", a.Name)
	}
	return printf(c.command, "%s", text)
}

// lossText says what is known of a node's data, and what its acceptance may cost.
func lossText(doc *status.Document, a *status.App, on node.Name) (text string) {
	c := a.Candidates[max(slices.IndexFunc(a.Candidates, func(c status.Candidate) bool { return c.Node == on }), 0)]
	if c.Standing == status.StandingNoData || c.Standing == status.StandingIncomplete || c.Standing == status.StandingFailed {
		text = oneLine(explain.CandidateSentence(c)) + ".\n"
	}
	for _, member := range doc.Apps {
		copied := member.Candidate(on).Copy
		inGroup := member.Name == a.Name || slices.Contains(a.Together, member.Name)
		if db := copied.Database.Kind; inGroup && db != "" && !copied.Instant && c.Incomplete {
			text += oneLine(fmt.Sprintf("%s: %s", member.Name, trouble.MayNotOpen(db))) + ".\n"
		}
	}
	if len(a.Stranded) > 0 {
		return text + fmt.Sprintf("%s would start on %s without that state, which stays on %s. Nothing brings it back by itself.\n", a.Name, on, a.DataOn)
	}
	lost := "Whatever the app has written that is not in this data"
	if explain.Lag(c) > 0 {
		lost += fmt.Sprintf(" (it is %s)", trouble.Behind(explain.Lag(c)))
	}
	if explain.Copier(doc, a) == trouble.ByRegent {
		return text + fmt.Sprintf("%s would start on the data that %s has. %s will be missing.\nThe other nodes then get a copy of this data, and set aside the files that it would destroy.\n", a.Name, on, lost)
	}
	return text + fmt.Sprintf("%s would start on the data that %s has. %s will be lost\nas soon as the other copies are overwritten. If another machine has newer data, save that first.\n", a.Name, on, lost)
}
