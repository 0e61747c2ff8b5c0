//go:build unix

package disk

import (
	"os"
	"syscall"
)

// TryLock locks an open file. It reports false if another process has the lock. A file system without locks keeps nobody out.
func TryLock(f *os.File) bool {
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != syscall.EWOULDBLOCK
}

// Unlock closes a locked file. A mere close would leave the lock to a child that has not called exec yet.
func Unlock(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN)
	_ = f.Close()
}
