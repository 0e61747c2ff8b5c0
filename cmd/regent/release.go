package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/manager/run/osproc"
)

func newRelease() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "release UNIT... | --all",
		Short: "Give the unit of a removed app back to systemd",
		Long: `A unit that has been an app can't start without regent. This command undoes that on this machine.
First remove the app from the files, and run "regent apply". Then run this command as root on each machine.

The unit stays stopped. If the next boot can start it, the command warns, and says how to prevent that.
The Compose project of an app has the name APP.compose here.`,
		Example: `  regent release nginx.service
  regent release --all`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, units []string) error {
			if all == (len(units) > 0) {
				return usage("release", "name a unit, or use --all")
			} else if all {
				units = osproc.KeptUnits()
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), time.Minute)
			defer cancel()
			for _, unit := range units {
				if kept := osproc.KeptUnits(); !slices.Contains(kept, unit) {
					return failure("release", "regent has no unit %s on this machine. Its units are: %v", unit, kept)
				}
				if err := osproc.ReleaseUnit(ctx, unit); err != nil {
					return failure("release "+unit, "%v", err)
				}
				if err := printf(cmd, "%s", releasedText(ctx, unit)); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "release all units of this machine")
	return cmd
}

func releasedText(ctx context.Context, unit string) string {
	if strings.HasSuffix(unit, ".compose") {
		return unit + " belongs to Docker again. To start it, run in its directory, on one machine only: docker compose up --detach\n"
	}
	return fmt.Sprintf("%s belongs to systemd again. To start it, run: systemctl start %[1]s\n%s", unit, osproc.BootWarning(ctx, unit))
}
