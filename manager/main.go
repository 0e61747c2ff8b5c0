package manager

import (
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/fence/warden"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/manager/local/samehost"
)

// Main must be the first call in main of every program that runs a node, because a node starts
// copies of the program. One copy becomes the command of an app, and dies with the node. Another
// copy is the warden: it kills the apps of a node that was killed, and proves that they are gone.
// Without Main, a program can only run apps in Go, and has no warden.
func Main() {
	osproc.Main()
	mount.Main()
	storage.Main()
	warden.Main(guard.NewCertifier)
	guard.SweepMain()
}

// Protect helps the nodes of this process to keep their leases on a busy machine, as "regent node" does. It changes the
// WHOLE PROCESS: it locks its memory, raises its priority, and makes it the last choice of the OOM killer. Call it
// before Run. Apps don't inherit the changes, but children that your own code starts do.
//
// It needs Linux, and the capabilities CAP_IPC_LOCK, CAP_SYS_NICE and CAP_SYS_RESOURCE. It skips what it may not do.
func Protect() {
	samehost.Protect()
	samehost.ProtectSession()
	samehost.LockMemory()
}
