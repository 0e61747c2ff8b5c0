package unit

import (
	"bytes"
	"context"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// MayRun reports whether a unit runs, or systemd does not tell.
func MayRun(name string) bool {
	if CheckMachine() != nil {
		return false
	}
	var st state
	err := withService(context.Background(), name, AnswerMax, func(s service) (err error) { st, err = s.state(); return err })
	return err != nil || st.active != "inactive" && st.active != "failed"
}

// MayBeInUse reports whether a node of this machine has the unit, or this user can't tell. It does not try the lock,
// because a node that takes the unit at that moment would fail.
func MayBeInUse(name string) bool {
	var file unix.Stat_t
	if err := unix.Stat(inUse.of(name), &file); err != nil {
		return !os.IsNotExist(err)
	}
	locks, _ := os.ReadFile("/proc/locks")
	return bytes.Contains(locks, fmt.Appendf(nil, " %02x:%02x:%d ", unix.Major(uint64(file.Dev)), unix.Minor(uint64(file.Dev)), file.Ino))
}
