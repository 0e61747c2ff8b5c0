//go:build !linux

package nodefile

import (
	"io/fs"
	"os"
	"runtime"
	"syscall"
)

// private reports whether only this user can read and change a directory. It checks only the mode.
// On Windows both directories belong to the user.
func private(info fs.FileInfo) bool {
	return runtime.GOOS == "windows" || info.Mode().Perm()&0o077 == 0
}

func startTime(int) uint64 { return 0 }

// alive reports whether a process with this PID runs. On Windows FindProcess is enough; other
// systems need a signal.
func alive(f File) bool {
	p, err := os.FindProcess(f.PID)
	return err == nil && (runtime.GOOS == "windows" || p.Signal(syscall.Signal(0)) == nil)
}
