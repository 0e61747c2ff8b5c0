package apps

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
)

// watchForeignMounts names the disks of apps that the kernel holds here for somebody else, until ctx ends. The files
// count too, because a reload leaves such an app out.
func (r *Reloader) watchForeignMounts(ctx context.Context) {
	var lookout mount.Lookout
	var named map[policy.App]trouble.Trouble
	var used, files *config.Config
	var disks map[policy.App][]config.Mount
	for ; ctx.Err() == nil; async.ReceiveWithin(ctx, r.planned, time.Second) {
		if nowUsed, nowFiles := r.Agent.Config(), r.files.Load(); nowUsed != used || nowFiles != files {
			used, files, disks = nowUsed, nowFiles, r.disksIn(nowFiles, nowUsed)
		}
		found := lookout.Foreign(disks)
		for _, apps := range []map[policy.App]trouble.Trouble{named, found} {
			for app := range apps {
				r.Runners.Remark(trouble.Trouble{App: app, Kind: trouble.ForeignMount, Text: found[app].Text, Advice: found[app].Advice})
			}
		}
		named = found
	}
}

// watchFileSystems tells the state machine which file system this node sees on each disk, until ctx ends.
func (r *Reloader) watchFileSystems(ctx context.Context) {
	var told machine.FileSystemsRead
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = standbyEvery {
		var found machine.FileSystemsRead
		disks := r.disksIn(r.Agent.Config())
		for _, app := range slices.Sorted(maps.Keys(disks)) {
			for _, m := range disks[app] {
				if m.Disposable { // it may be swapped
					continue
				}
				if uuid := mount.UUID(m); uuid != "" {
					found = append(found, machine.FileSystem{App: app, Path: m.Path, UUID: uuid})
				}
			}
		}
		if !slices.Equal(found, told) {
			told = found
			r.Agent.Post(found)
		}
	}
}

// disksIn returns the disks of the apps that this node may run. A later configuration wins, and each may be nil.
func (r *Reloader) disksIn(configs ...*config.Config) map[policy.App][]config.Mount {
	disks := map[policy.App][]config.Mount{}
	for _, c := range configs {
		for i := 0; c != nil && i < len(c.Apps); i++ {
			if a := &c.Apps[i]; len(a.Mounts) > 0 && c.MayRunOn(a.Name, r.Roster.Self) {
				disks[a.Name] = a.Mounts
			}
		}
	}
	return disks
}
