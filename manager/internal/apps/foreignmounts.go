package apps

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/mount"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// watchForeignMounts names the disks of apps that somebody else has mounted here, until ctx ends. The files
// count too, because a reload leaves such an app out.
func (r *Reloader) watchForeignMounts(ctx context.Context) {
	type view struct {
		used, files *config.Config
		table       string
	}
	var seen view
	var named map[policy.App]string
	for ; ctx.Err() == nil; async.ReceiveWithin(ctx, r.planned, time.Second) {
		now := view{used: r.Agent.Config(), files: r.files.Load()}
		disks := r.disksIn(now.files, now.used)
		if len(disks) > 0 {
			now.table = mount.Table()
		}
		if now == seen && len(named) == 0 {
			continue
		}
		found := foreignMounts(disks)
		for _, apps := range []map[policy.App]string{named, found} {
			for app := range apps {
				r.Runners.Remark(machine.Remarked{App: app, Kind: status.RemarkForeignMount, Text: found[app]})
			}
		}
		seen, named = now, found
	}
}

// disksIn returns the disks of the apps that this node may run. A later configuration wins, and each may be nil.
func (r *Reloader) disksIn(configs ...*config.Config) map[policy.App][]config.Mount {
	disks := map[policy.App][]config.Mount{}
	for _, c := range configs {
		for i := 0; c != nil && i < len(c.Apps); i++ {
			if a := &c.Apps[i]; len(a.Mounts) > 0 {
				if spec, _ := c.Spec(a.Name); spec == nil || slices.Contains(spec.Nodes(), r.Roster.Self) {
					disks[a.Name] = a.Mounts
				}
			}
		}
	}
	return disks
}

func foreignMounts(disks map[policy.App][]config.Mount) map[policy.App]string {
	found := map[policy.App]string{}
	for app, mounts := range disks {
		for _, m := range mounts {
			if path := mount.Foreign(m); path != "" {
				found[app] = fmt.Sprintf("%s is already mounted on %s, but not by regent, so no node takes the app. Unmount it, or correct mount.device and reload", m.Device, path)
			}
		}
	}
	return found
}
