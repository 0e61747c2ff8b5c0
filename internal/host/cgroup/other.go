//go:build !linux

package cgroup

// IsOwn is true: on this system, nothing runs in a cgroup.
func (Dir) IsOwn() bool { return true }
