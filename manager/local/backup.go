package local

import (
	"context"

	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// A backup of an app's data is a directory of this machine. The node on this machine is the way to the data.

// Restore is a backup that fits an app's group.
type Restore = storage.Restore

// Package storage explains these errors.
var (
	ErrNoCopies      = storage.ErrNoCopies
	ErrMayBeRestored = storage.ErrMayBeRestored
)

// BackUp makes a directory one instant of the copied data of an app's group.
func BackUp(ctx context.Context, cluster string, app policy.App, dir string) (appdata.Backup, error) {
	return storage.BackUp(ctx, cluster, app, dir)
}

// PrepareRestore checks a backup. It changes no data.
func PrepareRestore(ctx context.Context, cluster string, app policy.App, dir string) (*Restore, error) {
	return storage.PrepareRestore(ctx, cluster, app, dir)
}
