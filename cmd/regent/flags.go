package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/remote"
)

// group returns a command that only has subcommands. Without a subcommand it prints its help.
func group(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subcommands...)
	cmd.Args = cobra.ArbitraryArgs
	cmd.Annotations = map[string]string{isGroup: "yes"}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return unknownCommand(cmd, args[0])
	}
	return cmd
}

// isGroup is the annotation of the commands that group() has made.
const isGroup = "group"

// title returns the name of a command for errors, without "regent".
func title(cmd *cobra.Command) string {
	if !cmd.HasParent() {
		return ""
	}
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// withHelp adds a hint to read the command's help, unless the error already has a hint.
func withHelp(cmd *cobra.Command, err *remote.Error) *remote.Error {
	return err.WithHint(cmp.Or(err.Hint, "see "+cmd.CommandPath()+" --help"))
}

// flagsInUse matches the end of a usage line, from its first flag on.
var flagsInUse = lazy.Compile(` [\[(]?-.*`)

// argumentsOf returns the check of a command's arguments. Unless Args is set, the words of the usage line
// decide: APP is required, [APP] is optional, and FILE… or [ARG...] may be repeated.
func argumentsOf(cmd *cobra.Command) cobra.PositionalArgs {
	if cmd.Args != nil {
		return cmd.Args
	}
	use := flagsInUse.ReplaceAllString(cmd.Use, "")
	names, allowMore := strings.Fields(use)[1:], strings.ContainsAny(use, "….")
	return func(cmd *cobra.Command, args []string) error {
		switch n := len(args); {
		case n < len(names) && !strings.HasPrefix(names[n], "["):
			return withHelp(cmd, usage(title(cmd), "%s is missing", strings.NewReplacer("…", "", "|", " or ").Replace(names[n])))
		case n > len(names) && !allowMore:
			return unexpectedArgument(cmd, args, len(names))
		}
		return nil
	}
}

// markFlagsExclusive makes it a usage error to combine these flags. Cobra's message for that is hard to
// read.
func markFlagsExclusive(cmd *cobra.Command, flags ...string) {
	cmd.Args = cobra.MatchAll(argumentsOf(cmd), func(cmd *cobra.Command, _ []string) error {
		given := slices.DeleteFunc(slices.Clone(flags), func(name string) bool { return !cmd.Flags().Changed(name) })
		if len(given) > 1 {
			return withHelp(cmd, usage(title(cmd), "use either --%s or --%s, not both", given[0], given[1]))
		}
		return nil
	})
}

// checkFlag returns a usage error if a flag is set and parse() refuses its value.
func checkFlag[T ~string](flag string, value T, parse func(string) (T, error)) error {
	if _, err := parse(string(value)); err != nil && value != "" {
		return usage(flag, "%w", err)
	}
	return nil
}

// days is a duration flag. It accepts Go durations such as 12h, and days such as 90d.
type days time.Duration

const day = 24 * time.Hour

func (d *days) Set(s string) error {
	value, err := time.ParseDuration(s)
	if number, ok := strings.CutSuffix(s, "d"); ok {
		var n int
		n, err = strconv.Atoi(number)
		value = time.Duration(min(n, 36500)) * day
	}
	if err != nil || value < 0 {
		return fmt.Errorf("%q is not a duration such as 12h or 90d", s)
	}
	*d = days(value)
	return nil
}

func (d *days) String() string {
	switch value := time.Duration(*d); {
	case value == 0:
		return "" // the help then shows no default
	case value%day == 0:
		return fmt.Sprintf("%dd", value/day)
	default:
		return value.String()
	}
}

func (*days) Type() string { return "duration" }

// ago returns the current time minus d, or the zero time if the flag is not set.
func (d days) ago() time.Time {
	if d == 0 {
		return time.Time{}
	}
	return time.Now().Add(-time.Duration(d))
}
