package procinfo

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyAWriteLockCounts(t *testing.T) {
	f, err := os.Create(t.TempDir() + "/lock")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	for _, kind := range []int16{unix.F_RDLCK, unix.F_WRLCK, unix.F_UNLCK} {
		if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind}); err != nil {
			t.Fatal(err)
		}
		locked := isLocked(f.Name())
		_, listed := listedLocker(f.Name())
		if want := kind == unix.F_WRLCK; locked != want || listed != want {
			t.Errorf("lock type %d: root finds %v, and other users find %v", kind, locked, listed)
		}
	}
}
