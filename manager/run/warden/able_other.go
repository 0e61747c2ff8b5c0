//go:build !linux

package warden

import "errors"

// Cgroups returns why this process can't put each app in its own cgroup.
func Cgroups() error { return errors.New("there are cgroups on Linux only") }
