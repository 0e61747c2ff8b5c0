//go:build unix

package disk

import (
	"os"
	"syscall"
)

// Unlock closes a locked file. A mere close would leave the lock to a child that has not called exec yet.
func Unlock(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN)
	_ = f.Close()
}
