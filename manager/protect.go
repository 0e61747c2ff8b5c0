package manager

import "github.com/regent/regent/manager/run/samehost"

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
