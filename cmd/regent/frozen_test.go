package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/tests/kit/frozen"
)

func TestFrozenFlags(t *testing.T) {
	t.Setenv("REGENT_CLUSTER", "")
	var names []string
	var add func(*cobra.Command)
	add = func(cmd *cobra.Command) {
		names = append(names, cmd.CommandPath())
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			names = append(names, fmt.Sprintf("%s --%s: %s, default %q", cmd.CommandPath(), f.Name, f.Value.Type(), f.DefValue))
			if f.Shorthand != "" {
				names = append(names, fmt.Sprintf("%s -%s: --%s", cmd.CommandPath(), f.Shorthand, f.Name))
			}
		})
		for _, sub := range cmd.Commands() {
			add(sub)
		}
	}
	add(newRoot())
	frozen.Check(t, "flags.txt", names)
}

func TestChangelogHasThisVersion(t *testing.T) {
	if text, _ := os.ReadFile("../../CHANGELOG.md"); !strings.Contains(string(text), "\n## "+release+"\n") {
		t.Errorf("CHANGELOG.md has no heading for version %s", release)
	}
}
