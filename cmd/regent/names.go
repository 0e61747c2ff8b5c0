package main

// This file completes the names of apps and nodes: for a shell, and for a user who names only a host.
// The usage line says which arguments are such names, and the placeholder of a flag says the same for its value.

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// namesMax is how long a command asks the cluster for its names.
const namesMax = 5 * time.Second

// placeholderOfArgument returns the word of the usage line for the argument i, such as NODE|NAME, or "".
func placeholderOfArgument(cmd *cobra.Command, i int) string {
	words := strings.Fields(flagsInUse.ReplaceAllString(cmd.Use, ""))[1:]
	if last := len(words) - 1; last >= 0 && i > last && strings.ContainsAny(words[last], "….") {
		i = last
	}
	if i >= len(words) {
		return ""
	}
	return strings.Trim(words[i], "[]….")
}

func placeholderOfFlag(f *pflag.Flag) string {
	word, _ := pflag.UnquoteUsage(f)
	return word
}

func meansNode(placeholder string) bool { return strings.HasPrefix(placeholder, "NODE") }

// talksToCluster is true for the commands that have called target.bindLogin.
func talksToCluster(cmd *cobra.Command) bool {
	return cmd.Flags().Lookup("creds") != nil && cmd.Flags().Lookup("hidden") == nil
}

// quietStatus returns the status of the cluster that the flags of cmd name, or nil. It prints nothing.
func quietStatus(cmd *cobra.Command) *status.Document {
	t, own := target{quiet: true}, &cobra.Command{Annotations: cmd.Annotations}
	t.bindLogin(own)
	cmd.Flags().Visit(func(f *pflag.Flag) { _ = own.Flags().Set(f.Name, f.Value.String()) }) // only the flags of the login exist there
	ctx, cancel := context.WithTimeout(context.WithValue(cmd.Context(), waiterKey{}, new(waiter)), namesMax)
	defer cancel()
	c, err := t.dial(ctx, forRequests)
	if err != nil {
		return nil
	}
	defer c.close()
	doc, _ := c.StatusEvenWithoutNodes(ctx)
	return doc
}

// useNames gives a command both kinds of completion.
func useNames(cmd *cobra.Command) {
	if !talksToCluster(cmd) {
		return
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		return offer(cmd, placeholderOfArgument(cmd, len(args)), typed)
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if word := placeholderOfFlag(f); meansNode(word) || word == "APP" {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
				return offer(cmd, word, typed)
			}) // fails only for a flag that has its own function
		}
	})
	prepare := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if replaceHosts(cmd, args); prepare == nil {
			return nil
		}
		return prepare(cmd, args)
	}
}

// offer returns what a shell may put in the place of a placeholder.
func offer(cmd *cobra.Command, placeholder, typed string) (names []string, _ cobra.ShellCompDirective) {
	switch {
	case placeholder == "true|false":
		names = strings.Split(placeholder, "|")
	case placeholder == "":
	case !meansNode(placeholder) && !strings.HasPrefix(placeholder, "APP"):
		return nil, cobra.ShellCompDirectiveDefault // files
	default:
		if doc := quietStatus(cmd); doc != nil && meansNode(placeholder) {
			names = namesOf(doc.KnownNodes())
		} else if doc != nil {
			for _, a := range slices.Concat(doc.Apps, doc.Singletons) {
				names = append(names, string(a.Name))
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, typed) || !harmlessWord.MatchString(name) }), cobra.ShellCompDirectiveNoFileComp
}

// harmlessWord keeps a forged status from giving commands to the shell.
var harmlessWord = lazy.Compile(`^[\w@.:-]+$`)

// replaceHosts replaces each host name by the only node on that host. It leaves every other word to the checks of the command.
func replaceHosts(cmd *cobra.Command, args []string) {
	var doc *status.Document
	asked := false
	nodeFor := func(word string) string {
		if _, err := node.Parse("x@" + word); err != nil {
			return word
		}
		if !asked {
			doc, asked = quietStatus(cmd), true
		}
		return nodeOnHost(doc, word)
	}
	for i, arg := range args {
		if meansNode(placeholderOfArgument(cmd, i)) {
			word, _, _ := strings.Cut(arg, "/")
			args[i] = nodeFor(word) + arg[len(word):]
		}
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if list, isList := f.Value.(pflag.SliceValue); isList && meansNode(placeholderOfFlag(f)) {
			words := list.GetSlice()
			for i := range words {
				words[i] = nodeFor(words[i])
			}
			_ = list.Replace(words) // any text is a valid value
		} else if meansNode(placeholderOfFlag(f)) {
			_ = f.Value.Set(nodeFor(f.Value.String()))
		}
	})
}

// nodeOnHost returns the word itself unless it is the host of exactly one node, with or without its domain. doc may be nil.
func nodeOnHost(doc *status.Document, word string) string {
	if doc == nil || slices.ContainsFunc(doc.Singletons, func(a status.App) bool { return string(a.Name) == word }) { // "regent forget" takes both
		return word
	}
	there := slices.DeleteFunc(doc.KnownNodes(), func(n status.Node) bool {
		short, _, _ := strings.Cut(n.Name.Host(), ".")
		return n.Name.Host() != word && (short != word || strings.Trim(word, "0123456789") == "") // 10 is not short for 10.0.0.1
	})
	if len(there) != 1 {
		return word
	}
	return string(there[0].Name)
}
