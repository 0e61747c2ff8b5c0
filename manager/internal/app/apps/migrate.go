package apps

// What have earlier releases left?

import (
	"context"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local"
)

// renewGates lets the gates of apps that have left under an earlier version explain themselves. The others have a keeper.
func (r *Reloader) renewGates(ctx context.Context) {
	if systemd.CheckMachine() != nil {
		return
	}
	r.mu.Lock() // a reload could not take a unit meanwhile
	defer r.mu.Unlock()
	for _, unit := range local.KeptUnits() {
		if !r.Runners.defs.Config.TakesUnit(r.Roster.Self, unit) && !systemd.MayBeInUse(unit) {
			_, _ = local.KeepUnitBlocked(ctx, unit) // the old gate blocks just as well
		}
	}
}
