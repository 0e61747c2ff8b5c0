//go:build !linux

package procinfo

import "context"

// Fetch does nothing: this system has no cgroups.
func (Mark) Fetch(string) (bool, error) { return false, nil }

// Follow does nothing.
func (Mark) Follow(context.Context, string, func(error)) {}

// End does nothing.
func (Mark) End(func(pid int)) {}

// Leftovers finds nothing.
func Leftovers(string) []Leftover { return nil }

func lockerOf(string) (int, bool) { return 0, false }
