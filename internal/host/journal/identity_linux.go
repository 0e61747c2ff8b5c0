package journal

import (
	"fmt"
	"os"
	"syscall"
)

// identity returns the device and the inode of a file, as in $JOURNAL_STREAM.
func identity(f *os.File) string {
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	st := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}
