//go:build !windows

package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// LockDir locks dir, which must exist. The lock lasts until the returned file is closed or the
// process ends. Child processes do not inherit it. The error wraps ErrDataDirInUse if another
// process has the lock.
func LockDir(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		return f, nil
	}
	_ = f.Close()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("%w: %s", ErrDataDirInUse, dir)
	}
	return nil, fmt.Errorf("lock %s: %w", dir, err)
}
