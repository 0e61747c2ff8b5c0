//go:build unix

package cred

import (
	"io/fs"
	"os"
	"syscall"
)

// ofSomebodyElse reports whether a file belongs to another user than this process's user and root.
// Another user could have put the file beside ours, and a node accepts a second cookie
// automatically.
func ofSomebodyElse(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Uid != 0 && int(st.Uid) != os.Geteuid()
}
