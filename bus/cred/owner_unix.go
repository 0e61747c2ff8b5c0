//go:build unix

package cred

import (
	"io/fs"
	"os"
	"syscall"
)

// ownedByOtherUser reports whether a file's owner is neither this user nor root. During a cookie change,
// a node automatically accepts a second cookie file. Without this check, another user could create that
// file and join the cluster.
func ownedByOtherUser(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Uid != 0 && int(st.Uid) != os.Geteuid()
}
