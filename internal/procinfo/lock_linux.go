package procinfo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// isLocked reports whether another process has locked the file for writing.
func isLocked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return errors.Is(err, fs.ErrPermission) && isListed(path) // only root can open the locks of dpkg
	}
	defer func() { _ = f.Close() }()
	lock := syscall.Flock_t{Type: syscall.F_RDLCK}
	return syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock) == nil && lock.Type != syscall.F_UNLCK
}

// isListed looks for the file in proc_locks(5). It ignores the device, for which stat(2) has another number on btrfs.
func isListed(path string) bool {
	var file syscall.Stat_t
	if syscall.Stat(path, &file) != nil {
		return false
	}
	inode := fmt.Sprintf(":%d", file.Ino)
	for line := range strings.Lines(read("/proc/locks")) { // without it, no lock is known
		if fields := strings.Fields(line); len(fields) > 5 && fields[3] == "WRITE" && strings.HasSuffix(fields[5], inode) {
			return true
		}
	}
	return false
}

// HasLock reports whether any process has a lock of any kind on this file.
func HasLock(device, inode uint64) bool {
	return strings.Contains(read("/proc/locks"), fmt.Sprintf(" %02x:%02x:%d ", unix.Major(device), unix.Minor(device), inode))
}
