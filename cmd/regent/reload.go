package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

type reloadFlags struct {
	target
	node        node.Name // --on; empty: the node on this machine
	all, dryRun bool
}

func newReload() *cobra.Command {
	var f reloadFlags
	cmd := &cobra.Command{
		Use:         "reload [--on NODE | --all]",
		Annotations: changes(access.Admin),
		Short:       "Do one step of apply: let nodes read their own files again",
		Long: `Makes a node read its own configuration files again. Copy the files to the machines first.
This is one step of "regent apply", which is the usual way to change a cluster.
  - The node adds new apps. It drops removed apps, unless they are started.
  - An app restarts on its node if its command, environment, user, limits, cleanup, or its
    check "ready" or "health" has changed. The command shows the difference and asks first.
    A change of the check "eligible" restarts nothing. docs/configuration.md lists each key.
  - A running unit that becomes an app stops until you start the app. The command asks first.
  - The output names each change that is not applied, and says what to do.
If a file has an error, nothing changes. "kill -HUP" reloads one node without asking.

A reload sends no commands or environments. For a node on another machine you see only
the names of the keys. To change lists, timeouts and rules, run: regent config apply FILE

With --all, the nodes reload one after the other. Nodes that must restart an app come first.
If an app does not start again, the remaining nodes keep their old settings, also if you repeat the command.

Exit code 1: you did not agree, or an app can't start with its new settings. Exit code 2: a
file has an error.`,
		Example: `  regent reload --all --dry-run
  regent reload --all
  regent reload --on regent@b --yes`,
		RunE: func(*cobra.Command, []string) error {
			if err := checkFlag("--on", f.node, node.Parse); err != nil {
				return err
			}
			return f.run(forRequests, f.reload)
		},
	}
	cmd.Flags().BoolVar(&f.all, "all", false, "reload all nodes that are up")
	cmd.Flags().BoolP("yes", "y", false, "restart apps and stop units without asking")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show the difference")
	addOnFlag(cmd, &f.node)
	markFlagsExclusive(cmd, "on", "all")
	f.bind(cmd)
	return cmd
}

// nodePlan is what one node would do on a reload.
type nodePlan struct {
	service.ReloadReply
	node     node.Name
	err      error
	detailed bool // the node is on this machine, so the plan has values and messages
}

func (p nodePlan) has(effects ...config.Effect) bool {
	return slices.ContainsFunc(p.Changes, func(c config.Change) bool { return slices.Contains(effects, c.Effect) })
}

func (p nodePlan) restarts() bool { return p.has(config.Restarts) }

// stoppedUnits returns the units that run without regent, and that the reload stops.
func (p nodePlan) stoppedUnits() []config.RunningUnit {
	return slices.DeleteFunc(slices.Clone(p.survey().Running), func(u config.RunningUnit) bool { return !u.Stops })
}

func (p nodePlan) survey() *config.Survey { return cmp.Or(p.Files, &config.Survey{}) }

func (p nodePlan) stopsUnit() bool { return len(p.stoppedUnits()) > 0 }

func (p nodePlan) changes(app policy.App) bool {
	return slices.ContainsFunc(p.Changes, func(c config.Change) bool { return c.Effect.Applies() && config.AppOf(c.Key) == app })
}

func (f *reloadFlags) reload(ctx context.Context, c *client) error {
	nodes, err := f.nodes(ctx, c)
	if err != nil {
		return err
	}
	plans := c.planReloads(ctx, nodes)
	if !f.all && plans[0].err == nil && plans[0].Plan == "" {
		return failure("reload on "+string(nodes[0]), "%s", readsNoFiles).WithHint("restart the node")
	}
	if err := showReloads(f.command, plans, nodePlan.text); err != nil {
		return err
	}
	var unusable error
	if slices.ContainsFunc(plans, func(p nodePlan) bool { return p.has(config.Unusable) }) {
		unusable = failure("reload", "an app could not start with its new settings, so it keeps the old ones")
	}
	doc, err := c.AwaitStatus(ctx)
	if err != nil {
		return err
	}
	effects, moves := sideEffects(doc, plans)
	if err := printf(f.command, "%s", effects); err != nil {
		return err
	}
	if err := refuseFailedSettings(doc, plans); err != nil {
		return err
	}
	plans = slices.DeleteFunc(plans, func(p nodePlan) bool {
		return !p.has(config.Added, config.Removed, config.Changed, config.Restarts) && !p.stopsUnit()
	})
	if f.dryRun {
		printErr := printf(f.command, "This is a dry run: nothing was changed.\n")
		return cmp.Or(printErr, unusable)
	}
	question := ""
	if slices.ContainsFunc(plans, nodePlan.stopsUnit) {
		question = "Reload, and stop these units?"
	} else if moves || slices.ContainsFunc(plans, nodePlan.restarts) {
		question = "Reload, and restart these apps?"
	}
	if question != "" {
		if err := confirm(f.command, question); err != nil {
			return err
		}
	}
	if err := c.applyReloads(ctx, plans); err != nil {
		return err
	}
	return unusable
}

// refuseFailedSettings keeps a repeated reload from breaking an app on one node after the other.
func refuseFailedSettings(doc *status.Document, plans []nodePlan) error {
	for _, a := range doc.Apps {
		for _, n := range doc.FailsWithOtherSettings(&a) {
			hasThem := slices.ContainsFunc(plans, func(p nodePlan) bool { return p.node == n && !p.changes(a.Name) })
			if hasThem && slices.ContainsFunc(plans, func(p nodePlan) bool { return p.changes(a.Name) }) {
				if a.State == status.AppStarting && a.Node == n {
					return failure("", "nothing was changed: %s is still starting on %s", a.Name, n).
						WithHint("wait until it runs, then run the command again. To watch it, run: regent status --watch")
				}
				return failure("", "nothing was changed: %s does not work on %s, which has reloaded its files already. See: regent why %[1]s", a.Name, n).
					WithHint("fix the files on all machines. If the files are not the cause, reload each node with: regent reload --on NODE")
			}
		}
	}
	return nil
}

// sideEffects says what else happens to the apps that the plans change. moves is true if a running app may stop.
func sideEffects(doc *status.Document, plans []nodePlan) (text string, moves bool) {
	var lines []string
	for _, a := range doc.Apps {
		for _, p := range plans {
			switch {
			case !p.changes(a.Name):
			case explain.MayReturnTo(&a, p.node):
				lines, moves = append(lines, fmt.Sprintf("%s has failed on %s. After the reload it may stop on %s, and move back.\n", a.Name, p.node, a.Node)), true
			case a.Cause == status.CauseEnded && doc.Lacks(&a):
				lines = append(lines, fmt.Sprintf("%s has ended, and a reload does not start it. Afterwards, run: regent start %[1]s\n", a.Name))
			}
		}
	}
	return strings.Join(slices.Compact(lines), ""), moves
}

func (f *reloadFlags) nodes(ctx context.Context, c *client) ([]node.Name, error) {
	if !f.all {
		n, err := c.nodeOrLocal(f.node)
		if e, ok := errors.AsType[*remote.Error](err); ok {
			e.Hint = "run: regent reload --all, or choose a node with --on NODE"
		}
		return []node.Name{n}, err
	}
	doc, err := c.AwaitStatus(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range doc.Nodes {
		switch n.State {
		case status.NodeSuspect:
			warnf(f.command, "%s does not answer, and is not reloaded", n.Name)
		case status.NodeDown:
			warnf(f.command, "%s is down. It reads its files at its next start", n.Name)
		}
	}
	return answeringNodes(doc), nil
}

func answeringNodes(doc *status.Document) []node.Name {
	return doc.NodesWhere(func(n status.Node) bool { return n.State.Alive() })
}

// planReloads asks the nodes what a reload would do. It changes nothing.
func (c *client) planReloads(ctx context.Context, nodes []node.Name) []nodePlan {
	return async.Map(nodes, func(n node.Name) (p nodePlan) {
		p.node = n
		p.err = c.Ask(ctx, n, service.Request{Verb: service.VerbReload}, &p.ReloadReply)
		p.readDetails()
		return p
	})
}

// readDetails takes the values from the node's data directory, if that is on this machine and readable.
func (p *nodePlan) readDetails() {
	if info, err := os.Stat(p.Details); err != nil || !info.Mode().IsRegular() {
		return
	}
	var details service.ReloadReply
	if body, err := unstable.ReadConfigFile(p.Details); err == nil && json.Unmarshal(body, &details) == nil && details.Plan == p.Plan {
		p.Changes, p.Errors, p.Boot, p.detailed = details.Changes, details.Errors, details.Boot, true
	}
}

// showReloads prints the plans. It returns an error if a node has no plan.
func showReloads(cmd *cobra.Command, plans []nodePlan, textOf func(nodePlan) string) error {
	var errs []error
	var texts []string
	nodesWith := map[string][]node.Name{}
	for _, p := range plans {
		what := title(cmd) + " on " + string(p.node)
		switch e, _ := errors.AsType[*remote.Error](p.err); {
		case e != nil && errors.Is(e, service.ErrNoNode):
			errs = append(errs, e.WithHint("the node is down. Nothing was changed. See: regent nodes"))
		case p.err != nil:
			errs = append(errs, p.err)
		case len(p.Errors) > 0 && p.detailed:
			errs = append(errs, usage(what, "%s", strings.Join(p.Errors, "; ")).WithHint("nothing was changed. Fix the file, and run the command again"))
		case len(p.Errors) > 0:
			errs = append(errs, usage(what, "%s: the configuration has an error", strings.Join(p.Errors, ", ")).
				WithHint("nothing was changed. The log of that node has the message. Or run on its machine: regent config check FILE"))
		default:
			text := textOf(p)
			if nodesWith[text] = append(nodesWith[text], p.node); len(nodesWith[text]) == 1 && text != "" {
				texts = append(texts, text)
			}
		}
	}
	for _, text := range texts {
		errs = append(errs, printf(cmd, "%s:%s\n", status.Join(nodesWith[text], ", "), text))
	}
	return remote.Join(errs)
}

const readsNoFiles = "the node has no files that it can read again"

func (p nodePlan) changeLines() (lines []string) {
	for _, c := range p.Changes {
		line := fmt.Sprintf("%s: %s", cmp.Or(effectWords[c.Effect], string(c.Effect)), c.Key)
		if c.Detail != "" {
			line += ": " + c.Detail
		}
		if c.Advice != "" {
			line += ". " + c.Advice
		}
		lines = append(lines, line)
	}
	return lines
}

func (p nodePlan) text() string {
	if p.Plan == "" {
		return " not reloaded: " + readsNoFiles
	}
	lines := p.changeLines()
	for _, c := range p.Changes {
		line := string(config.AppOf(c.Key)) + " runs there, and will restart"
		if c.Also != "" {
			line += " together with " + c.Also
		}
		if c.Effect == config.Restarts && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	for _, u := range p.stoppedUnits() {
		lines = append(lines, fmt.Sprintf("%s runs there, and will stop: it then runs only as the app %s. To do that with one restart, run instead: regent apply", u.Unit, u.App))
		if strings.HasSuffix(u.Unit, ".compose") {
			lines = append(lines, "its containers will be replaced: they keep their volumes, and other files remain only in the images regent-saved")
		}
	}
	if units := p.survey().Unreleased; len(units) > 0 {
		lines = append(lines, config.UnreleasedText(units...))
	}
	if !p.detailed && p.has(config.Changed, config.Restarts, config.Unusable) {
		lines = append(lines, "To see the values, run on that machine: regent reload --dry-run")
	}
	return cmp.Or(indented(lines), " no change")
}

var effectWords = map[config.Effect]string{config.Restarts: "changed", config.NotApplied: "not applied", config.Unusable: "not applied"}

// confirm returns nil if the user agrees, or has given --yes.
func confirm(cmd *cobra.Command, question string) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	if in, ok := cmd.InOrStdin().(*os.File); !ok || !isTerminal(in) {
		return failure(title(cmd), "nothing was changed: there is no terminal to ask %q", question).WithHint("to agree, add --yes")
	}
	if !isYes(readAnswer(cmd.Context(), cmd, question+" [y/N] ")) {
		return failure(title(cmd), "nothing was changed")
	}
	return nil
}

// readAnswer prints a prompt, and returns the line that the user types. Without a line break, the input or ctx has ended.
func readAnswer(ctx context.Context, cmd *cobra.Command, prompt string) string {
	defer waitsForUser(ctx)()
	fmt.Fprint(cmd.ErrOrStderr(), prompt)
	answer, _ := runInterruptibly(ctx, func() (string, error) { return bufio.NewReader(cmd.InOrStdin()).ReadString('\n') })
	return answer
}

func isYes(answer string) bool {
	return slices.Contains([]string{"yes", "y"}, strings.ToLower(strings.TrimSpace(answer)))
}

// applyReloads begins with the nodes that restart an app. If the new command fails there, the standbys
// still have the old one.
func (c *client) applyReloads(ctx context.Context, plans []nodePlan) error {
	restarting := slices.DeleteFunc(slices.Clone(plans), func(p nodePlan) bool { return !p.restarts() })
	order := append(restarting, slices.DeleteFunc(plans, nodePlan.restarts)...)
	for i, p := range order {
		var done service.ReloadReply
		err := c.Ask(ctx, p.node, service.Request{Verb: service.VerbReload, Plan: p.Plan}, &done)
		if err == nil && done.Failure != "" {
			err = failure("reload on "+string(p.node), "the node has the new settings, but an app did not start again: %s", done.Failure).WithHint("fix the file, and run the command again. See: regent status")
		}
		if err != nil {
			for _, left := range order[i+1:] {
				warnf(c.command, "%s is not reloaded, and keeps its old settings", left.node)
			}
			return err
		}
		if err := printf(c.command, "reloaded %s%s\n", p.node, outcomeText(p, done.Changes)); err != nil {
			return err
		}
	}
	return nil
}

// outcomeText names the apps that have restarted, and the changes that the node has held back since the plan.
func outcomeText(p nodePlan, done []config.Change) (text string) {
	for _, c := range done {
		part := ""
		if c.Effect == config.Restarts {
			part = "; restarted " + string(config.AppOf(c.Key))
		} else if !c.Effect.Applies() && slices.ContainsFunc(p.Changes, func(shown config.Change) bool { return shown.Key == c.Key && shown.Effect.Applies() }) {
			part = "; not applied: " + c.Key + ". " + c.Advice
		}
		if !strings.Contains(text+";", part+";") {
			text += part
		}
	}
	return oneLine(text)
}
