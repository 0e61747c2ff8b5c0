package storage

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// usualTypes saves most looks at a copy from reading the list of all mounts.
var usualTypes = []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC}

func (o *opened) isRemote() bool {
	var fs unix.Statfs_t
	if o.root != nil && unix.Statfs(o.root.Name(), &fs) == nil && slices.Contains(usualTypes, uint32(fs.Type)) {
		return false
	}
	return isRemote(procinfo.Mounts(procinfo.Self), o.device)
}

func isRemote(mounts []procinfo.Mount, device uint64) bool {
	number := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	for _, m := range mounts {
		if m.Device == number {
			return m.IsRemote()
		}
	}
	return false
}
