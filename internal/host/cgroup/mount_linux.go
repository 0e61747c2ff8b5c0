package cgroup

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// IsOwn reports whether d is a cgroup (version 2) of this user. A missing directory passes,
// because nothing runs in it.
func (d Dir) IsOwn() bool {
	var file unix.Stat_t
	if err := unix.Lstat(string(d), &file); err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return file.Mode&unix.S_IFMT == unix.S_IFDIR && int(file.Uid) == os.Geteuid() && d.IsVersion2()
}

// IsVersion2 reports whether d exists, and lies in the tree of version 2.
func (d Dir) IsVersion2() bool {
	var system unix.Statfs_t
	return unix.Statfs(string(d), &system) == nil && system.Type == unix.CGROUP2_SUPER_MAGIC
}
