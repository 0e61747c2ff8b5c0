package procinfo

import (
	"os"
	"slices"
	"time"

	"golang.org/x/sync/singleflight"
)

// This file tells whether a package manager is at work on this machine.

var (
	rpmLocks = []string{"/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock"}
	locks    = append([]string{"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock"}, rpmLocks...)
)

// RPMWorks reports whether rpm is changing the system below a directory, which is "" for this machine.
func RPMWorks(root string) bool {
	return slices.ContainsFunc(rpmLocks, func(lock string) bool { return isLocked(root + lock) })
}

// Installing reports whether dpkg, apt or rpm has its lock. It takes no lock itself, and blocks if /var hangs.
func Installing() bool { return slices.ContainsFunc(locks, isLocked) }

func isLocked(path string) bool {
	_, locked := lockerOf(path)
	return locked
}

// frontEnds hold the locks of dpkg also while they only download. The kernel shortens these names.
var frontEnds = []string{"apt", "apt-get", "aptitude", "unattended-upgr", "packagekitd", "synaptic"}

// betweenRuns is the longest gap between two runs of dpkg in one upgrade. Packages may be half installed in it.
const betweenRuns = 10 * time.Second

// Unpacking is like Installing, but false while apt only downloads or asks.
func Unpacking() bool { return unpacking(locks, "/var/lib/dpkg/status", Name) }

func unpacking(locks []string, dpkgStatus string, nameOf func(pid int) string) bool {
	return slices.ContainsFunc(locks, func(path string) bool {
		pid, locked := lockerOf(path)
		if !locked || pid < 1 || !slices.Contains(frontEnds, nameOf(pid)) {
			return locked
		}
		info, err := os.Stat(dpkgStatus)
		return err == nil && time.Since(info.ModTime()).Abs() < betweenRuns
	})
}

// looks lets a disk that hangs block only one thread.
var looks singleflight.Group

// MayBeInstalling is like Installing, but does not wait for a slow disk. The answer is then true.
func MayBeInstalling() bool {
	select {
	case result := <-looks.DoChan("", func() (any, error) { return Installing(), nil }):
		return result.Val.(bool)
	case <-time.After(50 * time.Millisecond):
		return true
	}
}
