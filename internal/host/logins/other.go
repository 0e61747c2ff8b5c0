//go:build !linux

package logins

import "github.com/regent/regent/internal/host/cgroup"

// Release does nothing: this system has no marks.
func (Mark) Release() {}

// Set does nothing.
func (Mark) Set() {}

// MissesLogins is false, because only logind moves processes.
func (Mark) MissesLogins() bool { return false }

// ReleaseMarksBelow does nothing.
func ReleaseMarksBelow(string) {}

// Fetch finds nothing.
func Fetch(cgroup.Dir) bool { return false }

// Kill finds nothing.
func Kill(...cgroup.Dir) bool { return false }

// Processes finds nothing.
func Processes(cgroup.Dir) []int { return nil }
