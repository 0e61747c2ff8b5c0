package osproc

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// checkFilesLimit returns an error if the node may not give an app this many open files.
func checkFilesLimit(files int) error {
	var own syscall.Rlimit
	if files == 0 || syscall.Getrlimit(syscall.RLIMIT_NOFILE, &own) != nil || uint64(files) <= own.Max {
		return nil
	}
	most, setting := own.Max, "the node's own limit (systemd: LimitNOFILE)"
	var rights [2]unix.CapUserData
	_ = unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &rights[0])
	if rights[0].Effective&(1<<unix.CAP_SYS_RESOURCE) != 0 {
		_, _ = fmt.Sscan(procinfo.Sysctl("fs/nr_open"), &most)
		setting = "the sysctl fs.nr_open"
	}
	if uint64(files) > most {
		return fmt.Errorf("can't enforce limits.files: this node may allow at most %d. Raise %s", most, setting)
	}
	return nil
}

// set applies the limits on tasks and open files. The exec helper calls it before changing to the app's
// user. An error is a syscall.Errno.
func (l helperLimits) set() error {
	if l.Tasks > 0 {
		reserveThreads()
		if err := l.TasksDir.LimitTasks(l.Tasks); err != nil {
			return errors.Unwrap(err)
		}
	}
	if l.Files > 0 {
		return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: uint64(l.Files), Max: uint64(l.Files)})
	}
	return nil
}

// reserveThreads makes the Go runtime create spare threads before limits.tasks takes effect. The runtime
// would crash if it needed a new thread and the limit forbade that.
func reserveThreads() {
	const spare = 4
	runtime.GOMAXPROCS(1)
	var locked, ended sync.WaitGroup
	locked.Add(spare)
	for range spare {
		ended.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	ended.Wait()
}
