package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/policy/appdata/leaving"
)

func newRelease() *cobra.Command {
	var all, keepBlocked bool
	cmd := &cobra.Command{
		Use:   "release UNIT... | --all",
		Short: "Give the unit of a removed app back to systemd",
		Long: `A unit that has been an app can't start without regent. This command undoes that on this machine, as far as it is safe.
First remove the app from the files, and run "regent apply". Then run this command as root on each machine.

The command starts nothing, and names the machine with the current data. It frees the unit there.
On the other machines, the unit stays blocked. The unit of an app without data is freed and disabled,
unless a socket, a timer or another unit could start it. For a blocked unit, the command prints the line that frees it.

The Compose project of an app has the name APP.compose here.`,
		Example: `  regent release nginx.service
  regent release --all`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, units []string) error {
			kept := local.KeptUnits()
			if all == (len(units) > 0) {
				return usage("release", "name a unit, or use --all")
			} else if all {
				units = kept
			}
			for _, unit := range units {
				if !slices.Contains(kept, unit) {
					return failure("release", "regent has no unit %s on this machine. Its units are: %v", unit, kept)
				}
			}
			notes := readUnitNotes(cmd, units, all && keepBlocked)
			for _, n := range notes {
				text, err := releaseUnit(cmd.Context(), n, keepBlocked)
				if err != nil {
					return failure("release "+n.unit, "%v", err)
				}
				if err := printf(cmd, "%s\n", text); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "release all units of this machine")
	cmd.Flags().BoolVar(&keepBlocked, "keep-blocked", false, "free no unit; only say where its data is, and how to free it")
	return cmd
}

// releaseUnit returns what it has done, and how a person goes on.
func releaseUnit(ctx context.Context, n unitNote, keepBlocked bool) (string, error) {
	if n.unit == "" {
		return n.String(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	free, err := local.KeepUnitBlocked(ctx, n.unit) // first, because it fails while a node has the unit
	if err != nil {
		return "", err
	}
	why := "so that it does not run on two machines, or on old data"
	if keepBlocked {
		return blockedText(n, why, free), nil
	}
	switch n.Release() {
	case leaving.Free:
		why = ""
	case leaving.FreeIfQuiet:
		why = disableUnit(ctx, n.unit)
	case leaving.Block:
	}
	if why != "" {
		return blockedText(n, why, free), local.MarkReleased(n.unit)
	}
	text := freedText(n, local.WasJob(n.unit)) // first, because the release removes what tells that
	return text, local.ReleaseUnit(ctx, n.unit)
}

// disableUnit returns why the unit must stay blocked, or "" if only a person can start it now.
func disableUnit(ctx context.Context, unit string) string {
	starters, err := local.DisableUnit(ctx, unit)
	if err != nil {
		return fmt.Sprintf("because regent can't see what would start it (%v)", err)
	} else if len(starters) > 0 {
		return "because " + strings.Join(starters, " or ") + " could start it on each machine"
	}
	return ""
}

// chooseText comes before a command that must run on one machine only.
func chooseText(n unitNote) string {
	if n.Ended {
		return "To run it without regent, choose the one machine with the current data. Only there, run"
	}
	return "To run it without regent, remove its app from the cluster, and choose the one machine with the current data. Only there, run"
}

func blockedText(n unitNote, why, free string) string {
	how := "as root"
	if n.isProject() {
		how = "in its directory"
	}
	return fmt.Sprintf("%s stays blocked, %s.\n  %s\n  %s %s: %s", n.unit, why, n, chooseText(n), how, free)
}

func freedText(n unitNote, wasJob bool) string {
	word := strings.ReplaceAll(n.unit, `\`, `\\`) // for a shell
	switch here := n.Release() == leaving.Free; {
	case here && n.isProject():
		return fmt.Sprintf("%s belongs to Docker again.\n  %s\n  To start it, run in its directory: docker compose up --detach", n.unit, n)
	case wasJob:
		const next = "It was a job. To run it at its times without regent, enable a timer for it on one machine only. To run it once, run: systemctl start"
		return fmt.Sprintf("%s belongs to systemd again.\n  %s\n  %s %s", n.unit, n, next, word)
	case here:
		return fmt.Sprintf("%s belongs to systemd again.\n  %s\n  To start it, run: systemctl start %s", n.unit, n, word)
	case n.isProject():
		return fmt.Sprintf("%s belongs to Docker again, and Docker does not start it.\n  %s\n  %s in its directory: docker compose up --detach", n.unit, n, chooseText(n))
	}
	return fmt.Sprintf("%s belongs to systemd again. It is disabled, so no boot starts it.\n  %s\n  %s: systemctl enable --now %s", n.unit, n, chooseText(n), word)
}
