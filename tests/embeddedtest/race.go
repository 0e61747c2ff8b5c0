//go:build race

package embeddedtest

// RaceDetector is true if this program has the race detector. The programs that it starts never
// have it.
const RaceDetector = true
