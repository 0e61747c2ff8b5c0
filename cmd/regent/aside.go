package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newAside() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:         "aside",
		Annotations: reads(access.Viewer),
		Short:       "List the files that copies have set aside, or remove them",
		Long: `Lists the set-aside directories of all machines, with their size, date and origin.

A node sets files aside if a copy would destroy them, and they may exist nowhere else. That happens
when a lost machine returns, and when a standby had its own files before its first copy.
Only the node's user can read them. regent never deletes them by itself.

Take what you need from PATH on that machine. Then run: regent aside remove ID`,
		Example: `  regent aside
  regent aside remove 3fa91c2e`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return t.runWithStatus(func(ctx context.Context, c *client, doc *status.Document) error {
				list := c.listAsides(ctx, doc)
				return printResult(cmd, list, list.text())
			})
		},
	}
	addJSONFlag(cmd)
	t.bind(cmd)
	cmd.AddCommand(newAsideRemove())
	return cmd
}

func newAsideRemove() *cobra.Command {
	var t target
	var yes bool
	cmd := &cobra.Command{
		Use:         "remove ID…",
		Annotations: changes(access.Admin),
		Short:       "Delete set-aside directories for good",
		Long: `Deletes the set-aside directories that you name, on any machine. Name each by its ID or its PATH,
as "regent aside" shows them. The command deletes nothing else.

The files may exist nowhere else, so the command shows the directories and asks.`,
		Example: `  regent aside remove 3fa91c2e 07b4d1aa`,
		RunE: func(_ *cobra.Command, names []string) error {
			return t.runWithStatus(func(ctx context.Context, c *client, doc *status.Document) error {
				return c.removeAsides(ctx, c.listAsides(ctx, doc), names, yes)
			})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "don't ask")
	t.bind(cmd)
	return cmd
}

// asideList is the result of "regent aside".
type asideList struct {
	Schema  int         `json:"schema"`
	Asides  []nodeAside `json:"asides"`
	Unknown []node.Name `json:"unknown,omitempty"` // these nodes have not told what they have
}

type nodeAside struct {
	Node node.Name `json:"node"`
	appdata.Aside
}

// asideListMax lets a node measure many files, but keeps a disk that hangs from hiding the lists of the other nodes.
const asideListMax = 20 * time.Second

// listAsides warns of each node that it can't ask.
func (c *client) listAsides(ctx context.Context, doc *status.Document) asideList {
	ctx, cancel := context.WithTimeout(ctx, asideListMax)
	defer cancel()
	type answer struct {
		service.AsideReply
		err error
	}
	answers := async.Map(doc.Nodes, func(n status.Node) (a answer) {
		a.err = service.ErrNoNode
		if n.State.Alive() {
			a.err = c.Service.Call(ctx, n.Name, service.Request{Verb: service.VerbStatus, Examine: service.ExamineAside}, &a.AsideReply)
		}
		return a
	})
	list := asideList{Schema: 1, Asides: []nodeAside{}}
	for i, a := range answers {
		n := doc.Nodes[i].Name
		for _, aside := range a.Asides {
			list.Asides = append(list.Asides, nodeAside{n, aside})
		}
		if a.err == nil {
			continue
		}
		list.Unknown = append(list.Unknown, n)
		warnf(c.command, "the list lacks what %s has set aside: %v", n, a.err)
	}
	return list
}

func (l asideList) text() string {
	switch {
	case len(l.Asides) > 0:
		return asideTable(l.Asides)
	case len(l.Unknown) > 0:
		return "The other nodes have set nothing aside.\n"
	}
	return "Nothing is set aside.\n"
}

func asideTable(all []nodeAside) string {
	var rows [][]string
	for _, a := range all {
		date := a.Time.Local().Format("2006-01-02 15:04")
		rows = append(rows, []string{a.ID, string(a.Node), string(a.App), date, appdata.SizeWords(a.Bytes), strconv.FormatInt(a.Files, 10), a.From, a.Path})
	}
	return table("ID NODE APP DATE SIZE FILES FROM PATH", rows)
}

// removeAsides removes nothing unless it knows all the names.
func (c *client) removeAsides(ctx context.Context, list asideList, names []string, yes bool) error {
	var chosen []nodeAside
	for _, name := range names {
		i := slices.IndexFunc(list.Asides, func(a nodeAside) bool { return a.ID == name || a.Path == filepath.Clean(name) })
		if i < 0 {
			return failure(title(c.command), "nothing was removed: %q is no set-aside directory", name).WithHint("to see their IDs, run: regent aside")
		}
		if !slices.Contains(chosen, list.Asides[i]) {
			chosen = append(chosen, list.Asides[i])
		}
	}
	if !yes {
		if err := printf(c.command, "%s", asideTable(chosen)); err != nil {
			return err
		}
		if err := confirm(c.command, "These files may exist nowhere else. Delete them for good?"); err != nil {
			return err
		}
	}
	for _, a := range chosen {
		if err := c.Ask(ctx, a.Node, service.Request{Verb: service.VerbForget, Aside: a.ID}, nil); err != nil {
			return err
		}
		done := fmt.Sprintf("removed %s on %s: %s from %s", a.ID, a.Node, appdata.SizeWords(a.Bytes), a.From)
		if err := printf(c.command, "%s\n", oneLine(done)); err != nil {
			return err
		}
	}
	return nil
}
