//go:build unix

package private

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// hasOwner says whether a file's owner and mode mean anything on this system.
const hasOwner = true

func checkOwner(path string, info fs.FileInfo) error {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(st.Uid) != os.Geteuid() {
		return fmt.Errorf("%w: %s belongs to another user than this process, which runs as user %d. If you trust its content, run: chown -R %[3]d %[2]s",
			ErrUnsafe, path, os.Geteuid())
	}
	return nil
}

func ownedByRoot(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Uid == 0
}
