//go:build !linux

package procinfo

// Leftovers finds nothing.
func Leftovers([]int) []Leftover { return nil }

func lockerOf(string) (int, bool) { return 0, false }

// EffortOf knows nothing.
func EffortOf(int) Effort { return Effort{} }
