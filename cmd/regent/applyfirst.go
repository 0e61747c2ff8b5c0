package main

// This file is the part of "regent apply" in which a person chooses the first data of an app.

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// withChoices adds the values of --data-from to the nodes.
func (f *applyFlags) withChoices(nodes []rollout.Node) ([]rollout.Node, error) {
	for _, value := range f.dataFrom {
		app, machine, _ := strings.Cut(value, "=")
		on := nodesOn(nodes, machine)
		switch {
		case app == "" || machine == "":
			return nil, usage("apply", "--%s needs an app and a machine, but has %q", rollout.DataFlag, value).WithHint("write it as in --" + rollout.DataFlag + " web=b")
		case len(on) != 1:
			return nil, usage("apply", "--%s %s does not name one node that answers", rollout.DataFlag, value).WithHint("to see the nodes, run: regent nodes")
		case !slices.Contains(nodes[on[0]].Apps, policy.App(app)):
			return nil, usage("apply", "--%s %s: the file has no app %q", rollout.DataFlag, value, app)
		}
		nodes[on[0]].Chosen = append(nodes[on[0]].Chosen, policy.App(app))
	}
	return nodes, nil
}

// nodesOn returns the indexes of the nodes with this name or this host.
func nodesOn(nodes []rollout.Node, name string) (found []int) {
	for i, n := range nodes {
		if string(n.Name) == name || n.Name.Host() == name {
			found = append(found, i)
		}
	}
	return found
}

// settle shows the files of each machine. It reports whether the user has chosen one machine for each contest.
func (f *applyFlags) settle(doc *status.Document, nodes []rollout.Node, contests []rollout.Contest) bool {
	in, isFile := f.command.InOrStdin().(*os.File)
	mayAsk := isFile && isTerminal(in) && !f.yes && !f.dryRun
	for _, c := range contests {
		_ = printf(f.command, "%s", contestText(doc, nodes, c)) // the refusal reports a broken output
		if !mayAsk {
			continue
		}
		chosen := f.askForMachine(nodes, c)
		if chosen == "" {
			return false
		}
		f.dataFrom = append(f.dataFrom, string(c.Group[0])+"="+string(chosen))
	}
	return mayAsk
}

func contestText(doc *status.Document, nodes []rollout.Node, c rollout.Contest) string {
	var lines []string
	for _, app := range c.Group {
		for _, n := range nodes {
			if content := n.First[app]; content.Known {
				lines = append(lines, fmt.Sprintf("%s on %s: %s", app, n.Name, content.Describe(doc.TimeText)))
			}
		}
	}
	return paragraph(fmt.Sprintf("The machines have different files for %s:", status.Join(c.Group, ", ")), lines)
}

// askForMachine returns "" unless the answer names a node of the contest.
func (f *applyFlags) askForMachine(nodes []rollout.Node, c rollout.Contest) node.Name {
	answer := readAnswer(f.command.Context(), f.command, fmt.Sprintf("Which machine has the right files? [%s] ", status.Join(c.Nodes, ", ")))
	on := nodesOn(nodes, strings.TrimSpace(answer))
	if len(on) != 1 {
		return ""
	}
	return nodes[on[0]].Name
}

func (c *client) acceptChoices(ctx context.Context, choices []rollout.Choice) error {
	for _, choice := range choices {
		if err := c.ApplyChoice(ctx, choice); err != nil {
			return fmt.Errorf("%s: %w", choice.App, err)
		}
	}
	return nil
}
