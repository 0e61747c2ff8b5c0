//go:build unix

package diskid

import "syscall"

func inode(path string) uint64 {
	var st syscall.Stat_t
	_ = syscall.Stat(path, &st) // a missing file has the number 0
	return st.Ino
}
