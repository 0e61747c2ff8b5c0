package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// commandIndex is the index of docs/reference.md. It has one line for each section of the help.
func commandIndex(root *cobra.Command) string {
	var b strings.Builder
	for _, g := range root.Groups() {
		var names []string
		for _, top := range root.Commands() {
			for _, c := range withSubcommands(top) {
				heading := top.GroupID
				if root.ContainsGroup(c.GroupID) { // a subcommand may be for experts
					heading = c.GroupID
				}
				if heading == g.ID && c.Annotations[isGroup] == "" {
					names = append(names, "`"+title(c)+"`")
				}
			}
		}
		fmt.Fprintf(&b, "- %s %s\n", g.Title, strings.Join(names, ", "))
	}
	return b.String()
}

func withSubcommands(c *cobra.Command) []*cobra.Command {
	if c.Hidden {
		return nil
	}
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		all = append(all, withSubcommands(sub)...)
	}
	return all
}
