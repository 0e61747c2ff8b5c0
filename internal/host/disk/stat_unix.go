//go:build unix

package disk

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// HasOwners says whether a file's owner and mode mean anything on this system.
const HasOwners = true

// Owner returns the user of a file, or -1 on a system without owners.
func Owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// Group is like Owner, for the group.
func Group(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Gid) }

// FileID returns the device and the number of an open file, or "". No other open file of this machine has the same ID.
func FileID(f *os.File) string {
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	st := info.Sys().(*syscall.Stat_t)
	return fmt.Sprint(st.Dev, ":", st.Ino)
}

// Inode returns the number of a file. It is 0 if the file is missing, or the system has no such numbers.
func Inode(path string) uint64 {
	var st syscall.Stat_t
	_ = syscall.Stat(path, &st)
	return st.Ino
}
