//go:build race

package sim

// raceDetector is true if the race detector is on. It makes everything several times slower.
const raceDetector = true
