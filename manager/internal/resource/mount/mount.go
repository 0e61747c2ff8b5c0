// Package mount holds the disks of an app while the app runs.
//
// A process of its own, the disk helper, mounts them, because a call to a disk can hang and the node can die. The
// helper knows the node's deadline, and ends in one of two ways:
//
//   - In a planned stop it saves all data, and unmounts. A failure blocks the app on all nodes.
//   - If the deadline passes, or the node dies or kills the app, it first shuts the file systems down, as a
//     power failure would. That waits neither for processes nor for unsaved data. Then it unmounts.
//
// A record exists from before the mount until the kernel has let go of the devices. The node gets no proof of
// death meanwhile. If the helper is killed, the node, its warden or its next run finishes from that record.
//
// The shutdown would destroy the work of any other file system. See [disk.open] for what prevents that.
package mount

import (
	"log/slog"
	"time"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

// Disks are the disks of one app on one node.
type Disks struct {
	App        config.App
	GroupsFile string                // its directory identifies the node, and its name the node's run
	Deadline   func() time.Duration  // when the node's lease ends, on the clock of samehost.Boottime
	Remark     func(trouble.Trouble) // an empty text ends the trouble
	Log        *slog.Logger
}

// Needs says how Check examines a disk.
type Needs struct {
	ForUnit    bool // systemd must see the mount
	ComesLater bool // an app that starts earlier may provide the device
	Hurry      bool
}
