//go:build !windows

package port

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// book is a file with one byte for every port. A process that has locked a byte owns the port. The
// kernel frees the lock when the process ends. Its place is fixed, because test runs may differ in $TMPDIR.
var book = sync.OnceValues(func() (*os.File, error) {
	return os.OpenFile(fmt.Sprintf("/tmp/regent-test-ports-%d", os.Getuid()), os.O_CREATE|os.O_RDWR, 0o600)
})

// hold tries to reserve a port for this process and reports whether that worked.
func hold(p int) (bool, error) {
	file, err := book()
	if err != nil {
		return false, fmt.Errorf("who has which port: %w", err)
	}
	err = unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Start: int64(p), Len: 1})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("lock port %d in %s: %w", p, file.Name(), err)
	}
	return true, nil
}
