package nodefile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/regent/regent/manager/local/samehost"
)

// private reports whether only this user can read and change a directory.
func private(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(st.Uid) == os.Getuid() && info.Mode().Perm()&0o077 == 0
}

func startTime(pid int) uint64 {
	p, _ := samehost.Find(pid) // 0 after an error
	return p.StartTime
}

// alive reports whether the process that wrote f still runs. If this can't be found out, the answer
// is true.
func alive(f File) bool {
	p, err := samehost.Find(f.PID)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return !p.Gone() && (f.StartTime == 0 || f.StartTime == p.StartTime)
}
