package unit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/manager/internal/systemd"
)

// BootWarning returns the lines that tell a person that a released unit can start by itself, or "" if nothing starts it.
// Only that person knows whether the unit should run on this machine, so a release disables nothing.
func BootWarning(ctx context.Context, name string) string {
	var all map[string]any
	err := systemd.CheckMachine()
	if err == nil {
		err = withService(ctx, name, systemd.WorkMax, func(s service) (err error) {
			all, err = s.Other(name).Properties()
			return err
		})
	}
	how := ""
	switch starters := startersOf(all); {
	case err != nil:
		how = ", if it is enabled or another unit needs it"
	case systemd.Property[string](all, "LoadState") == "masked":
		return ""
	case len(starters) > 0:
		how = ", through " + strings.Join(starters, ", ")
	case systemd.Property[string](all, "UnitFileState") != "enabled": // systemd may not have loaded the target of an enabled unit
		return ""
	}
	return fmt.Sprintf("Warning: %s can start by itself, for example at the next boot%s.\n"+
		"If another machine runs it too, there are two instances. To prevent that, run as root: %s\n", name, how, maskCommand(name))
}

// startersOf returns what can start a unit with these properties. That includes the dependencies that generators have added.
func startersOf(all map[string]any) (starters []string) {
	for _, relation := range []string{"WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy", "OnFailureOf", "OnSuccessOf"} {
		starters = append(starters, systemd.Property[[]string](all, relation)...)
	}
	if systemd.Property[string](all, "BusName") != "" {
		starters = append(starters, "D-Bus")
	}
	slices.Sort(starters)
	return slices.Compact(starters)
}

// maskCommand returns a shell line that prevents every start. "systemctl disable" does not help against a generator or another unit.
func maskCommand(name string) string {
	word := strings.ReplaceAll(name, `\`, `\\`)
	if _, err := os.Lstat(filepath.Join(systemd.UnitsDir, name)); err == nil { // the mask needs this path
		return fmt.Sprintf("mv %s %[1]s.off && systemctl mask %s", filepath.Join(systemd.UnitsDir, word), word)
	}
	return "systemctl mask " + word
}
