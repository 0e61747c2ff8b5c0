package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file answers a wrong command, flag or node name with the right one.

// otherWords maps the commands of other tools to ours.
var otherWords = []struct{ words, purpose, command string }{
	{"move mv migrate relocate switchover switch failover promote", "move an app to another node", "takeover APP --to NODE"},
	{"ps list ls get show info state stat health overview", "see the nodes and the apps", "status"},
	{"htop watch mon monitor tui", "watch the cluster", "top"},
	{"dashboard web gui console", "see the cluster in a browser", "ui"},
	{"alert alerts webhook", "send events to a webhook or a command", "notify --webhook URL"},
	{"members peers hosts machines", "list the nodes", "nodes"},
	{"services jobs resources pods", "list the apps", "apps"},
	{"describe explain inspect where", "see where an app runs and why", "why APP"},
	{"log tail output journal", "see the output of an app", "logs APP"},
	{"log history audit timeline journal", "see what has happened", "events"},
	{"check diagnose debug health", "check this machine and the cluster", "doctor"},
	{"check validate lint", "check a configuration file", "config check FILE"},
	{"kill halt terminate disable down", "stop an app", "stop APP"},
	{"launch enable up", "start an app", "start APP"},
	{"bounce", "restart an app", "restart APP"},
	{"cordon standby evacuate evict maintenance", "move all apps off a node", "drain NODE"},
	{"uncordon unstandby online", "let a drained node run apps again", "undrain NODE"},
	{"maintenance freeze hold suspend", "hold automatic moves", "pause"},
	{"unpause unfreeze continue", "end a pause", "resume"},
	{"cleanup clear reset-failed", "forget the crashes of an app", "reset APP"},
	{"deploy sync refresh reread reconfigure daemon-reload", "give the cluster a changed file", "apply FILE"},
	{"diff preview", "see what a changed file would do", "apply FILE --dry-run"},
	{"login user adduser creds", "make a login for a person", "cookie creds --role ROLE --name NAME"},
	{"quorum raft", "see the voters", "voters"},
	{"lock flock exec singleton elect", "run a command on exactly one machine", "run NAME -- COMMAND"},
	{"agent server serve daemon", "run a node", "node --sname NAME --config FILE"},
}

// unknownCommand returns the error for a word that is no subcommand of cmd.
func unknownCommand(cmd *cobra.Command, typed string) error {
	err := usage(title(cmd), "unknown command %q", typed)
	typed = strings.ToLower(typed)
	var hints []string
	for _, other := range otherWords {
		if !cmd.HasParent() && slices.Contains(strings.Fields(other.words), typed) {
			hints = append(hints, fmt.Sprintf("to %s, run: regent %s", other.purpose, other.command))
		}
	}
	if len(hints) > 0 {
		err.Hint = strings.Join(hints, "; ")
	} else if similar := similarCommands(cmd, typed); len(similar) > 0 {
		err.Hint = "did you mean " + strings.Join(similar, " or ") + "?"
	}
	return withHelp(cmd, err)
}

// similarCommands returns the subcommands that a typo may mean. It returns a command that changes something
// only if the typo can't mean anything else.
func similarCommands(cmd *cobra.Command, typed string) (similar []string) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() && isSlip(typed, sub.Name()) {
			return []string{sub.Name()}
		}
	}
	const longWord = 6 // one wrong letter does not turn such a word into another word
	cmd.SuggestionsMinimumDistance = 1
	if near := cmd.SuggestionsFor(typed); len(near) == 1 && len(typed) >= longWord {
		return near
	}
	if len(typed) > 4 {
		cmd.SuggestionsMinimumDistance = 2
	}
	return slices.DeleteFunc(cmd.SuggestionsFor(typed), func(name string) bool {
		sub, _, err := cmd.Find([]string{name})
		return err != nil || !harmless(sub)
	})
}

// isSlip reports whether typed is name with two neighbouring letters swapped, or with a letter doubled.
func isSlip(typed, name string) bool {
	for i := range len(name) {
		if typed == name[:i+1]+name[i:] || i > 0 && typed == name[:i-1]+name[i:i+1]+name[i-1:i]+name[i+1:] {
			return true
		}
	}
	return typed == name
}

// nodeFlagNames are the flags whose value is a node, in the order in which they are suggested.
var nodeFlagNames = []string{"to", "on", "node", "without"}

// nodeFlagOf returns the flag with which a command names a node, or "".
func nodeFlagOf(cmd *cobra.Command) string {
	if i := slices.IndexFunc(nodeFlagNames, func(name string) bool { return cmd.Flags().Lookup(name) != nil }); i >= 0 {
		return nodeFlagNames[i]
	}
	return ""
}

// unexpectedArgument returns the error for a command that takes only the first n arguments.
func unexpectedArgument(cmd *cobra.Command, args []string, n int) error {
	err := usage(title(cmd), "unexpected argument %q", args[n])
	flag, last := nodeFlagOf(cmd), args[len(args)-1]
	if flag != "" && !cmd.Flags().Changed(flag) && (flag == "to" || strings.Contains(last, "@")) {
		err.Hint = fmt.Sprintf("did you mean --%s %s?", flag, last)
	}
	return withHelp(cmd, err)
}

// flagError rewords an error of the flag parser.
func flagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.Annotations[isGroup] != "" && len(args) > 0 {
		return unknownCommand(cmd, args[0]) // the flag belongs to the command that the user meant
	}
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok && e.GetFlag().Value.Type() == "duration" {
		flag, value := "--"+e.GetFlag().Name, e.GetValue()
		if n, err := strconv.ParseFloat(value, 64); err == nil && n > 0 {
			return usage(title(cmd), "%s %s has no unit: write %[2]ss or %[2]sm", flag, value)
		}
		return withHelp(cmd, usage(title(cmd), "%s: %q is not a duration such as 10s, 5m or 2h", flag, value))
	}
	result := usage(title(cmd), "%w", err)
	if e, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if similar := similarFlag(cmd, e.GetSpecifiedName()); similar != "" {
			result.Hint = "did you mean --" + similar + "?"
		}
	}
	return withHelp(cmd, result)
}

// similarFlag returns the flag that the user may have meant, or "".
func similarFlag(cmd *cobra.Command, typed string) string {
	switch {
	case slices.Contains([]string{"to", "on", "node"}, typed) && nodeFlagOf(cmd) != "without":
		return nodeFlagOf(cmd)
	case typed == "follow" && cmd.Flags().Lookup("watch") != nil:
		return "watch"
	case typed == "watch" && cmd.Flags().Lookup("follow") != nil:
		return "follow"
	case len(typed) < 4:
		return ""
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name[0] == typed[0] && !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return config.MostSimilar(typed, names)
}

// suggestNode changes the hint of a failed command if the user has named a node that the cluster does not know.
func (t *target) suggestNode(ctx context.Context, args []string, err error) {
	e, ok := errors.AsType[*remote.Error](err)
	typed := typedNodes(t.command, args)
	if !ok || len(typed) == 0 || errors.Is(err, errTimeout) || e.Code != exitFailed && !errors.Is(err, node.ErrName) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	t.quiet = true
	c, err := t.dial(ctx, forRequests)
	if err != nil {
		return
	}
	defer c.close()
	doc, err := c.AwaitStatus(ctx)
	if err != nil {
		return
	}
	known := namesOf(doc.KnownNodes())
	for _, name := range typed {
		if similar := similarNodes(name, known); len(similar) > 0 {
			e.Hint = "did you mean " + strings.Join(similar, " or ") + "? To list the nodes, run: regent nodes"
			return
		}
	}
}

func namesOf(nodes []status.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, string(n.Name))
	}
	return names
}

// typedNodes returns the words of a command line that should be names of nodes.
func typedNodes(cmd *cobra.Command, args []string) (typed []string) {
	for _, name := range nodeFlagNames {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed {
			if list, ok := f.Value.(pflag.SliceValue); ok {
				typed = append(typed, list.GetSlice()...)
			} else {
				typed = append(typed, f.Value.String())
			}
		}
	}
	if use := strings.Fields(cmd.Use); len(use) > 1 && strings.HasPrefix(use[1], "NODE") && len(args) > 0 {
		name, _, _ := strings.Cut(args[0], "/")
		typed = append(typed, name)
	}
	return typed
}

// similarNodes returns the known nodes that a wrong name may mean. It returns nothing for a right name, or
// if too many nodes are equally similar.
func similarNodes(typed string, known []string) []string {
	if slices.Contains(known, typed) {
		return nil
	}
	base, _, hasHost := strings.Cut(typed, "@")
	similar := slices.DeleteFunc(slices.Clone(known), func(name string) bool {
		return !strings.EqualFold(node.Name(name).Base(), base) && node.Name(name).Host() != typed
	})
	if len(similar) == 0 {
		spelling := func(name string) string {
			if hasHost {
				return name
			}
			return node.Name(name).Base()
		}
		var best string
		for _, name := range known {
			// MostSimilar returns the first of two equally similar names.
			switch s := spelling(name); {
			case config.MostSimilar(typed, []string{s}) == "":
			case len(similar) == 0 || config.MostSimilar(typed, []string{best, s}) != best:
				best, similar = s, []string{name}
			case config.MostSimilar(typed, []string{s, best}) == s:
				similar = append(similar, name)
			}
		}
	}
	if len(similar) > 3 {
		return nil
	}
	return similar
}
