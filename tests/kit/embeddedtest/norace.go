//go:build !race

package embeddedtest

// RaceDetector is true if this program was built with -race. The programs that
// tests build never use -race.
const RaceDetector = false
