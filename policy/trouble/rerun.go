package trouble

import "time"

// This file tells a program that exits with 0 to be started anew from one that never gets to its work.
// It serves apps with "restart: always", and the services of their Compose projects.

const (
	shortRun = time.Second // a run below this has ended at once
	tightAt  = 5           // so many short runs in a row are a tight loop
)

// ShortRuns counts the short runs in a row. It ignores the time between runs, because slow starts would hide a loop.
type ShortRuns struct{ short int }

// Ended notes a run that has ended with 0. It reports whether the program is in a tight loop, which counts as a crash.
func (s *ShortRuns) Ended(ran time.Duration) (tight bool) {
	if ran >= shortRun {
		s.short = 0
		return false
	}
	s.short = min(s.short+1, tightAt)
	return s.short == tightAt
}
