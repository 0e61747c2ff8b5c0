//go:build !linux

package procinfo

// Release does nothing: this system has no marks.
func (Mark) Release() {}

// Set does nothing.
func (Mark) Set() {}

// MissesLogins is false, because only logind moves processes.
func (Mark) MissesLogins() bool { return false }

// ReleaseMarksBelow does nothing.
func ReleaseMarksBelow(string) {}

// FetchLogins finds nothing.
func FetchLogins(string) bool { return false }

// Leftovers finds nothing.
func Leftovers(string) []Leftover { return nil }

func lockerOf(string) (int, bool) { return 0, false }
