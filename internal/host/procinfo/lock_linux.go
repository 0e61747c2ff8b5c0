package procinfo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// lockerOf returns the other process that has locked the file for writing. The number is below 1 if the kernel does not tell.
func lockerOf(path string) (pid int, locked bool) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) { // only root can open the locks of dpkg
		return listedLocker(path)
	} else if err != nil {
		return 0, false
	}
	defer func() { _ = f.Close() }()
	lock := syscall.Flock_t{Type: syscall.F_RDLCK}
	err = syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock)
	return int(lock.Pid), err == nil && lock.Type != syscall.F_UNLCK
}

// listedLocker looks for the file in proc_locks(5). It ignores the device, for which stat(2) has another number on btrfs.
func listedLocker(path string) (pid int, locked bool) {
	var file syscall.Stat_t
	if syscall.Stat(path, &file) != nil {
		return 0, false
	}
	inode := fmt.Sprintf(":%d", file.Ino)
	for line := range strings.Lines(read("/proc/locks")) { // without it, no lock is known
		if fields := strings.Fields(line); len(fields) > 5 && fields[3] == "WRITE" && strings.HasSuffix(fields[5], inode) {
			pid, _ = strconv.Atoi(fields[4])
			return pid, true
		}
	}
	return 0, false
}

// HasLock reports whether any process has a lock of any kind on this file.
func HasLock(device, inode uint64) bool {
	return strings.Contains(read("/proc/locks"), fmt.Sprintf(" %02x:%02x:%d ", unix.Major(device), unix.Minor(device), inode))
}
