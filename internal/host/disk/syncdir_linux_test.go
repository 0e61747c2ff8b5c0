package disk

import (
	"io/fs"
	"syscall"
	"testing"
)

func TestOnlyAMissingSyncIsNoError(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{
		syscall.EINVAL: true, syscall.ENOTSUP: true, syscall.ENOSYS: true,
		syscall.EIO: false, syscall.ENOSPC: false, syscall.EDQUOT: false, syscall.EROFS: false,
	} {
		if got := hasNoSync(&fs.PathError{Op: "sync", Err: errno}); got != want {
			t.Errorf("%v: got %v, want %v", errno, got, want)
		}
	}
	if err := SyncDir("/proc"); err != nil {
		t.Errorf("a file system without a sync: %v", err)
	}
}
