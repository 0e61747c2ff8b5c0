package embeddedtest

import "testing"

// RestartsJetStream skips the test under the race detector. Call it in tests
// that restart JetStream in a running server, because nats-server has data
// races there.
func RestartsJetStream(t *testing.T) {
	t.Helper()
	if RaceDetector {
		t.Skip("SKIPPED: nats-server has data races when JetStream restarts")
	}
}
