package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file turns the help into the parts of docs/commands.md.

// commandIndex has one table for each section of the help.
func commandIndex(root *cobra.Command) string {
	var b strings.Builder
	for _, g := range root.Groups() {
		fmt.Fprintf(&b, "| %s | meaning |\n|---|---|\n", strings.TrimSuffix(g.Title, ":"))
		for _, top := range root.Commands() {
			for _, c := range withSubcommands(top) {
				heading := top.GroupID
				if root.ContainsGroup(c.GroupID) { // a subcommand may be for experts
					heading = c.GroupID
				}
				if heading == g.ID && !c.HasSubCommands() {
					fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", title(c), strings.ReplaceAll(c.CommandPath(), " ", "-"), inMarkdown(c.Short))
				}
			}
		}
		b.WriteString("\n")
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

// commandSections describes each command, in the order of their names.
func commandSections(root *cobra.Command) string {
	var parts []string
	connection := connectionFlagRows()
	commands := withSubcommands(root)[1:]
	slices.SortFunc(commands, func(a, b *cobra.Command) int { return strings.Compare(a.CommandPath(), b.CommandPath()) })
	for _, c := range commands {
		parts = append(parts, "## "+c.CommandPath()+"\n")
		if !c.HasSubCommands() {
			parts = append(parts, "    "+c.Parent().CommandPath()+" "+c.Use+"\n")
		}
		parts = append(parts, description(c)...)
		rows := flagRows(c)
		own := slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return slices.Contains(connection, row) })
		connects := len(rows)-len(own) == len(connection)
		if connects {
			rows = own
		}
		if len(rows) > 0 {
			parts = append(parts, flagTable(rows))
		}
		if connects {
			parts = append(parts, "The command takes the [connection flags](#connection-flags).\n")
		}
		if !c.HasSubCommands() {
			parts = append(parts, "```\n"+helpIndent.ReplaceAllString(c.Example, "")+"\n```\n")
		}
	}
	return strings.Join(parts, "\n")
}

var (
	helpIndent  = regexp.MustCompile(`(?m)^  `)
	helpColumns = regexp.MustCompile(`\S  +\S`)
)

// description returns the paragraphs of a command's help. Those with columns keep their layout.
func description(c *cobra.Command) (paragraphs []string) {
	if c.Long == "" {
		return []string{inMarkdown(c.Short) + ".\n"}
	}
	for p := range strings.SplitSeq(strings.TrimSpace(c.Long), "\n\n") {
		if helpColumns.MatchString(p) {
			paragraphs = append(paragraphs, "```\n"+p+"\n```\n")
		} else {
			paragraphs = append(paragraphs, afterList.ReplaceAllString(inMarkdown(p), "$1\n$2")+"\n")
		}
	}
	return paragraphs
}

// afterList finds the first line after a list, which Markdown would join to the last item.
var afterList = regexp.MustCompile(`(?m)^(  .*\n)(\S)`)

var inMarkdown = strings.NewReplacer("|", `\|`, "*", `\*`, "<", `\<`, "~", `\~`, "$", `\$`).Replace

func connectionFlagRows() []string {
	var c cobra.Command
	new(target).bindLogin(&c)
	return flagRows(&c)
}

func flagRows(c *cobra.Command) (rows []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, meaning := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			meaning += " (default `" + f.DefValue + "`)"
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s |\n", strings.ReplaceAll(name, "|", `\|`), inMarkdown(strings.Join(strings.Fields(meaning), " "))))
	})
	return rows
}

func flagTable(rows []string) string {
	return "| flag | meaning |\n|---|---|\n" + strings.Join(rows, "")
}
