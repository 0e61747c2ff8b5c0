package main

import (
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
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

type applyFlags struct {
	target
	yes, dryRun  bool
	allowUntried bool
	dataFrom     []string // APP=MACHINE
	result       applyResult
}

// applyResult is the output of "apply --json".
type applyResult struct {
	Schema    int         `json:"schema"`
	Changed   bool        `json:"changed"`   // the command has changed something, or has begun to
	Differed  bool        `json:"differed"`  // there was something to apply
	Installed []node.Name `json:"installed"` // these nodes got the file
	Down      []node.Name `json:"down"`
	Effects   []string    `json:"effects"`
	Notes     []string    `json:"notes"`
	Warnings  []string    `json:"warnings"`
}

func newApply() *cobra.Command {
	var f applyFlags
	cmd := &cobra.Command{
		Use:         "apply [FILE]",
		Annotations: changes(access.Admin),
		Short:       "Give the cluster a changed configuration file",
		Long: `Lets each node check FILE on its machine, shows what will stop, restart and start, asks,
installs FILE on all machines, and applies it. A node refuses a file with which it could not boot,
and then no file changes. The file that was applied before stays as cluster.yaml.previous.
That needs the cookie, and "remote_apply: true" in the present file of each node.

Without FILE, the command applies the files that you have copied to the machines yourself.
It also refuses such a file if a node could not boot with it.

  - A distributed app starts if nobody has ever started it. If its unit already runs, the unit
    stops on all its machines, and starts on one.
  - If several machines may have the real data of a new app, you must choose one. --yes does not.
  - A changed app restarts if it needs to. A removed app stops.
  - An app moves only if its node is no longer in its list.
  - An app that somebody has stopped stays stopped. A failed app gets another try.
The command restarts no node. It names the keys that need that, and the nodes that are down.
Run it again if it was interrupted, or when such a node is back. With --timeout, it waits for a quorum.

Exit code 1: a node refuses, the files differ, you did not agree, a step has failed, or the settings
of an app need a restart of the nodes. Exit code 2: a file has an error.`,
		Example: `  regent apply cluster.yaml
  regent apply cluster.yaml --dry-run
  regent apply cluster.yaml --yes --json
  regent apply`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			out := cmd.OutOrStdout()
			if wantsJSON(cmd) {
				cmd.SetOut(cmd.ErrOrStderr())
			}
			f.result = applyResult{Schema: status.Schema, Installed: []node.Name{}, Down: []node.Name{}, Effects: []string{}, Notes: []string{}, Warnings: []string{}}
			if len(args) > 0 {
				err = f.applyFile(args[0])
			} else {
				err = f.run(forRequests, f.apply)
			}
			if wantsJSON(cmd) {
				printErr := printJSON(out, f.result) // also after a failure
				return cmp.Or(err, printErr)
			}
			return err
		},
	}
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "don't ask")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show what would happen")
	cmd.Flags().BoolVar(&f.allowUntried, applying.UntriedFlag, false, "install FILE although a planned change can't be tried yet, such as a future address")
	cmd.Flags().StringArrayVar(&f.dataFrom, rollout.DataFlag, nil, "if several machines have files for a new app, start it on those of one: `APP=MACHINE`")
	cmd.Flags().Bool("json", false, "print JSON that says whether anything has changed; all other text goes to standard error")
	f.bind(cmd)
	return cmd
}

func (f *applyFlags) apply(ctx context.Context, c *client) error {
	doc, err := f.statusWithQuorum(ctx, c)
	if err != nil {
		return err
	}
	f.showWarnings(f.localWarnings())
	reloads := c.planReloads(ctx, answeringNodes(doc))
	if err := refuseUnbootable(reloads); err != nil {
		return withWayBack(err, reloads)
	}
	if err := showReloads(f.command, reloads, nodePlan.textForApply); err != nil {
		return withWayBack(err, reloads)
	}
	plan, err := f.decide(doc, reloads)
	if err != nil {
		return err
	}
	plan.Notes = append(plan.Notes, bootDoubts(reloads)...)
	if err := f.showPlan(doc, plan); err != nil {
		return err
	}
	if done, err := f.endsEarly(plan, false); done {
		return err
	}
	if !f.yes {
		if err := f.confirmPlan(ctx, c, plan); err != nil {
			return err
		}
	}
	f.result.Changed = true
	return f.finish(ctx, c, doc, plan, reloads)
}

// statusWithQuorum waits only with --timeout, as in a script that has just started the nodes.
func (f *applyFlags) statusWithQuorum(ctx context.Context, c *client) (*status.Document, error) {
	for {
		doc, err := c.AwaitStatus(ctx)
		if err != nil || doc.Quorum.OK {
			return doc, err
		}
		if f.timeout <= 0 || !bus.Sleep(ctx, time.Second) {
			return nil, failure("apply", "nothing was changed: %s", doc.Quorum.Problem())
		}
	}
}

func (f *applyFlags) showPlan(doc *status.Document, plan rollout.Plan) error {
	r := &f.result
	r.Effects, r.Notes, r.Down = append(r.Effects, plan.Effects...), append(r.Notes, plan.Notes...), append(r.Down, absentNodes(doc)...)
	return printf(f.command, "%s%s", paragraph("This will:", plan.Effects), paragraph("Note:", plan.Notes))
}

// endsEarly ends a dry run, and a command that has nothing to do.
func (f *applyFlags) endsEarly(plan rollout.Plan, installs bool) (done bool, _ error) {
	switch f.result.Differed = installs || !plan.Empty(); {
	case f.dryRun:
		return true, printf(f.command, "This is a dry run: nothing was changed.\n")
	case !f.result.Differed && len(plan.Behind) > 0:
		return true, failure("apply", "nothing was changed: the files of %s are outdated", status.Join(plan.Behind, ", ")).
			WithHint("copy the new file there, and run the command again. With remote_apply, only run: regent apply FILE")
	case !f.result.Differed:
		printErr := printf(f.command, "There is nothing to apply.\n")
		return true, cmp.Or(unfinished(plan), printErr)
	}
	return false, nil
}

func errChangedSinceQuestion() error {
	return failure("apply", "nothing was changed: the cluster or its files have changed since the question").WithHint("run the command again")
}

func unfinished(plan rollout.Plan) error {
	if len(plan.Waiting) == 0 {
		return nil
	}
	return failure("apply", "the settings of %s are not applied yet", status.Join(plan.Waiting, ", ")).WithHint("restart the nodes as the note says, and run the command again")
}

func paragraph(heading string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return heading + indented(lines) + "\n"
}

func indented(lines []string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString("\n  " + oneLine(line))
	}
	return text.String()
}

// textForApply leaves out what a reload alone would not apply. The plan has that.
func (p nodePlan) textForApply() string {
	if p.Plan == "" {
		return p.text()
	}
	p.Changes = slices.DeleteFunc(slices.Clone(p.Changes), func(c config.Change) bool { return c.Effect == config.NotApplied })
	return indented(p.changeLines())
}

// surveyed returns the nodes that have described their files.
func surveyed(reloads []nodePlan) (nodes []rollout.Node) {
	for _, p := range reloads {
		if p.Files != nil {
			nodes = append(nodes, rollout.Node{Survey: *p.Files, Name: p.node, Changes: p.Changes, InUse: p.Hashes})
		}
	}
	return nodes
}

func (f *applyFlags) decide(doc *status.Document, reloads []nodePlan) (rollout.Plan, error) {
	if err := cmp.Or(checkComparable(reloads), refuseFailedSettings(doc, reloads)); err != nil {
		return rollout.Plan{}, err
	}
	nodes, err := f.withChoices(surveyed(reloads))
	if err != nil {
		return rollout.Plan{}, err
	}
	plan, refusals := rollout.Decide(doc, nodes)
	if len(plan.Contests) > 0 && f.settle(doc, nodes, plan.Contests) {
		return f.decide(doc, reloads)
	}
	return plan, f.refusalOf(refusals)
}

// refusalOf prints the refusals one below the other if they have different ways out, because an error has only one hint.
func (f *applyFlags) refusalOf(refusals []rollout.Refusal) error {
	var errs []error
	for _, r := range refusals {
		if lines := strings.Split(r.List, "\n"); r.List != "" {
			_, _ = fmt.Fprint(f.command.ErrOrStderr(), paragraph(lines[0], lines[1:])) // the error follows anyway
		}
		errs = append(errs, failure("apply", "nothing was changed: %s", r.Cause).WithHint(r.Hint))
	}
	if !slices.ContainsFunc(refusals, func(r rollout.Refusal) bool { return r.Hint != refusals[0].Hint }) {
		return remote.Join(errs)
	}
	last := len(errs) - 1
	for _, err := range errs[:last] {
		report(f.command.ErrOrStderr(), err)
	}
	return errs[last]
}

func checkComparable(reloads []nodePlan) error {
	for _, p := range reloads {
		if p.Cookie != reloads[0].Cookie {
			return failure("apply", "nothing was changed: %s and %s use different cookies, so their files can't be compared", reloads[0].node, p.node).
				WithHint("to finish the change of the cookie, run: regent cookie rotate")
		}
	}
	if len(surveyed(reloads)) == 0 {
		return failure("apply", "no node has files that it can read again").WithHint("run regent config apply FILE, and restart the nodes one at a time")
	}
	return nil
}

// confirmPlan asks the user. That may take long, so it then checks that the plan still holds.
func (f *applyFlags) confirmPlan(ctx context.Context, c *client, shown rollout.Plan) error {
	if err := confirm(c.command, "Apply these changes?"); err != nil {
		return err
	}
	doc, err := c.AwaitStatus(ctx)
	if err != nil {
		return err
	}
	if now, err := f.decide(doc, c.planReloads(ctx, answeringNodes(doc))); err != nil || !slices.Equal(now.Effects, shown.Effects) {
		return errChangedSinceQuestion()
	}
	return nil
}

func (c *client) carryOut(ctx context.Context, doc *status.Document, plan rollout.Plan, reloads []nodePlan) error {
	err := c.reconfigure(ctx, doc, plan, reloads)
	if err == nil {
		err = c.acceptChoices(ctx, plan.Choices)
	}
	if err != nil {
		plan.Start, plan.Move = plan.Rescue(surveyedOrAsBefore(c.planReloads(ctx, answeringNodes(doc)), reloads)), nil
	}
	starts := batch{rate: c.commandRate(doc)} // one app that fails must not keep the others down
	moves := batch{rate: c.commandRate(doc)}
	for _, s := range plan.Start {
		starts.add(s.App, func() (string, error) { return c.startAsPlanned(ctx, doc, s) })
	}
	for _, m := range plan.Move {
		moves.add(m.App, func() (string, error) {
			moved, err := c.ApplyMove(ctx, doc, m.App, m.To)
			if !moved {
				return "", appsError{[]policy.App{m.App}, err}
			}
			if err != nil {
				return "", err
			}
			return strings.TrimSuffix(fmt.Sprintf("%s has moved to %s\n%s", m.App, m.To, remote.StoppedMembersText(doc, m.App)), "\n"), nil
		})
	}
	errs := append([]error{err}, c.runBatch(ctx, plan, starts)...)
	errs = append(errs, c.runBatch(ctx, plan, moves)...)
	leavesWork := func(err error) bool { return err != nil && !errors.Is(err, errFailedBefore) }
	if slices.ContainsFunc(errs, leavesWork) || ctx.Err() != nil {
		warnf(c.command, "the change may be half done. To finish it, run again: regent apply")
	}
	return cmp.Or(remote.Join(mergeAlike(errs)), remote.RequestError(explain.NodeForOrders(doc), "apply", context.Cause(ctx)))
}

var errFailedBefore = errors.New("had failed before this command, and still does not start")

// startAsPlanned tells an old failure from a new one, because each plan retries the failed apps.
func (c *client) startAsPlanned(ctx context.Context, doc *status.Document, s rollout.Start) (line string, _ error) {
	outcome, err := c.ApplyStart(ctx, doc, s)
	if a := doc.FindApp(s.App); a != nil && a.State == status.AppFailed && errors.Is(err, machine.RefuseFailed) {
		return "", failure("apply", "%s %w: %w", s.App, errFailedBefore, cmp.Or(errors.Unwrap(err), err)).
			WithHint("remove the cause, or run: regent stop " + string(s.App))
	}
	if err != nil {
		return "", appsError{[]policy.App{s.App}, err}
	}
	return strings.TrimSuffix(outcome.Text, "\n"), nil
}

// surveyedOrAsBefore assumes that a node without a new answer still runs its units.
func surveyedOrAsBefore(now, before []nodePlan) []rollout.Node {
	for i := range now {
		now[i].Files = cmp.Or(now[i].Files, before[i].Files)
	}
	return surveyed(now)
}

// reconfigure does the steps before the starts. The lists come before the reloads: if the cluster refuses them, no unit has stopped.
func (c *client) reconfigure(ctx context.Context, doc *status.Document, plan rollout.Plan, reloads []nodePlan) error {
	stops := batch{endsOnError: true, rate: c.commandRate(doc)}
	for _, s := range plan.Stop {
		stops.add(s.App, func() (string, error) {
			if err := c.ApplyStop(ctx, doc, s.App, s.Reason); err != nil {
				return "", err
			}
			return "stopped " + string(s.App), nil
		})
	}
	if err := cmp.Or(c.runBatch(ctx, plan, stops)...); err != nil {
		return err
	}
	if ctx.Err() != nil { // some stops may not have begun
		return remote.RequestError(explain.NodeForOrders(doc), "apply", context.Cause(ctx))
	}
	if plan.Specs != nil {
		if err := c.Ask(ctx, explain.NodeForOrders(doc), service.Request{Verb: service.VerbConfig, Apps: plan.Specs}, nil); err != nil {
			return err
		}
		if err := printf(c.command, "the cluster has the new lists, timeouts and rules\n"); err != nil {
			return err
		}
	}
	var due []nodePlan
	for _, n := range plan.Reload {
		p := reloads[slices.IndexFunc(reloads, func(p nodePlan) bool { return p.node == n })]
		p.Plan = cmp.Or(p.survey().ApplyPlan, p.Plan)
		due = append(due, p)
	}
	if err := c.applyReloads(ctx, due); err != nil {
		return err
	}
	c.awaitNewSettings(ctx, plan.Reload)
	return nil
}

// awaitNewSettings waits a moment for the heartbeats of the reloaded nodes. Until then, they seem to have missed this command.
func (c *client) awaitNewSettings(ctx context.Context, reloaded []node.Name) {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	lags := func(p status.FileProblem) bool {
		return p.Kind == status.MissedApply && slices.ContainsFunc(p.Nodes, func(n node.Name) bool { return slices.Contains(reloaded, n) })
	}
	if len(reloaded) > 0 {
		remote.Await(ctx, func() bool {
			doc, err := c.AwaitStatus(ctx)
			return err != nil || !slices.ContainsFunc(doc.Files, lags)
		})
	}
}
