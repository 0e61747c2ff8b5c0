package procinfo

import (
	"slices"
	"time"

	"golang.org/x/sync/singleflight"
)

// This file tells whether a package manager is at work on this machine.

var locks = []string{"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock"}

// Installing reports whether dpkg, apt or rpm has its lock. It takes no lock itself, and blocks if /var hangs.
func Installing() bool { return slices.ContainsFunc(locks, isLocked) }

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
