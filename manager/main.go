package manager

import (
	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/fence/warden"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/manager/local/samehost"
)

// Main lets a node start copies of the program, so call it first in main. One copy becomes the command of an app, and dies
// with the node. Another copy is the warden: it kills the apps of a node that was killed, and proves that they are gone.
// As process 1 of a container, the program also starts itself again at once, and stays as a small parent.
//
// Each copy initializes all packages again, and never returns from Main.
// Without Main, the program stays one process. It can then only run apps in Go, and has no warden.
func Main() {
	firstprocess.Main()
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
