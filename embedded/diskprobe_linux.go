package embedded

import "syscall"

// With less room, only a real write tells whether the disk is full: file systems keep reserves, and count late.
const (
	ampleBytes = 16 << 20
	ampleFiles = 1024
)

// mayCreateIn asks the kernel for the rights and the room. The rights include a read-only mount and an immutable directory.
func mayCreateIn(dir string) bool {
	const writeAndEnter = 0o3 // W_OK and X_OK
	var fs syscall.Statfs_t
	if syscall.Access(dir, writeAndEnter) != nil || syscall.Statfs(dir, &fs) != nil {
		return false
	}
	hasFiles := fs.Files == 0 || fs.Ffree >= ampleFiles // btrfs has no limit, and says 0
	return hasFiles && fs.Bavail*uint64(fs.Bsize) >= ampleBytes
}
