// Package local (not for users) looks at the units and Compose projects of this machine, and gives them back to systemd.
// It also has the backups of apps on this machine. Package remote is its counterpart for the cluster.
package local

import (
	"context"

	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/internal/resource/unitnote"
	"github.com/regent/regent/policy/appdata/leaving"
	"github.com/regent/regent/policy/trouble"
)

// UnitRestart returns the setting Restart in the files of the unit, or "".
func UnitRestart(name string) string { return unit.OwnRestart(name) }

// Note returns what this machine has noted about the data of a unit or project. It is empty if there is no note.
func Note(name string) leaving.Note { return unitnote.Read(name) }

// WriteNote replaces that note.
func WriteNote(name string, n leaving.Note) error { return unitnote.Write(name, n) }

// MarkReleased notes that a person has released the unit, and knows that it stays blocked here.
func MarkReleased(name string) error { return unitnote.MarkReleased(name) }

// UnitMountWarning names the disks that the start of a unit mounts. It has no Text if there are none, or if systemd does not tell.
func UnitMountWarning(name string) trouble.Trouble {
	warning, _ := unit.MountWarning(context.Background(), name, systemd.AnswerMax)
	return warning
}

// KeptUnits returns the units and Compose projects of this machine that regent has taken from systemd.
func KeptUnits() []string { return append(unit.Kept(), compose.Kept()...) }

// WasJob reports whether regent has kept such a unit as a job.
func WasJob(name string) bool { return unit.WasJob(name) }

// ReleaseUnit removes the gate of such a unit or project, whatever may start it then. See DisableUnit.
func ReleaseUnit(ctx context.Context, name string) error {
	release := unit.Release
	if compose.IsName(name) {
		release = compose.Release
	}
	if err := release(ctx, name); err != nil {
		return err
	}
	unitnote.Remove(name)
	return nil
}

// DisableUnit makes sure that only a person can start such a unit or project after ReleaseUnit. If something else
// still could, it returns that.
func DisableUnit(ctx context.Context, name string) (starters []string, _ error) {
	if compose.IsName(name) { // its containers have no restart policy
		return nil, nil
	}
	return unit.Disable(ctx, name)
}

// KeepUnitBlocked leaves such a unit or project behind a gate that needs no regent. It returns the command that frees it.
// It fails if a node has the unit or project.
func KeepUnitBlocked(ctx context.Context, name string) (free string, _ error) {
	used, err := systemd.LockUnused(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = used.Close() }()
	keep := unit.KeepBlocked
	if compose.IsName(name) {
		keep = compose.KeepBlocked
	}
	free, changed, err := keep(name)
	if err != nil || !changed {
		return free, err
	}
	return free, systemd.ReloadIfRunning(ctx)
}
