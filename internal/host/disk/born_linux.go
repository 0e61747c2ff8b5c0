package disk

import (
	"time"

	"golang.org/x/sys/unix"
)

// Born returns when a file was made. It is zero if the file system does not tell.
func Born(path string) time.Time {
	var x unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &x)
	if err != nil || x.Mask&unix.STATX_BTIME == 0 {
		return time.Time{}
	}
	return time.Unix(x.Btime.Sec, int64(x.Btime.Nsec))
}
