package apps

import (
	"context"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/drbd"
	"github.com/regent/regent/policy/trouble"
)

// watchDRBD warns of each DRBD device of this machine, until ctx ends.
func (r *Reloader) watchDRBD(ctx context.Context) {
	var named map[policy.App]drbd.Devices
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = standbyEvery {
		found := r.drbdByApp()
		for _, apps := range []map[policy.App]drbd.Devices{named, found} {
			for app := range apps {
				r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.DRBD, Text: found[app].Unsupported(), Advice: drbd.IfUnsupported})
				if app != "" { // another program's device must not fail the check of all apps
					r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.DRBDBehind, Text: found[app].Behind(), Advice: drbd.IfBehind})
				}
			}
		}
		named = found
	}
}

// drbdByApp lists a device under the empty name if no app has it in its key "mount". A unit may still mount it.
func (r *Reloader) drbdByApp() map[policy.App]drbd.Devices {
	found := map[policy.App]drbd.Devices{}
	for _, device := range mount.DRBDDevices() {
		used := false
		for app, mounts := range r.disksIn(r.Agent.Config()) {
			if slices.ContainsFunc(mounts, func(m config.Mount) bool { return mount.LiesOn(m, device) }) {
				found[app] = append(found[app], device)
				used = true
			}
		}
		if !used {
			found[""] = append(found[""], device)
		}
	}
	return found
}
