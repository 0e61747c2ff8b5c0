package embeddedtest

import "testing"

// RestartsJetStream skips a test under the race detector if it restarts JetStream in a running
// server: nats-server then has data races of its own.
func RestartsJetStream(t *testing.T) {
	t.Helper()
	if RaceDetector {
		t.Skip("SKIPPED: nats-server has data races when JetStream restarts")
	}
}
