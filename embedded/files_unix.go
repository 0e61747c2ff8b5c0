//go:build !windows

package embedded

import (
	"os"
	"syscall"
)

// openLocked opens and locks a file. Child processes do not inherit the lock.
func openLocked(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

const errLocked = syscall.EWOULDBLOCK
