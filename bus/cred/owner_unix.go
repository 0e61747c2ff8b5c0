//go:build unix

package cred

import (
	"io/fs"
	"os"
	"syscall"
)

// ownedByOtherUser reports whether a file's owner is neither this user nor root. A node accepts a second
// cookie file automatically, so other users must not be able to create one.
func ownedByOtherUser(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Uid != 0 && int(st.Uid) != os.Geteuid()
}
