package unit

import "testing"

// Units and files of earlier releases have these names.
func TestStoredNamesStay(t *testing.T) {
	for got, want := range map[string]string{
		stopMarker.Of("db.service"):  "regent-db.service.wanted.slice",
		unitDelay.Of("db.service"):   "regent-db.service.turn.service",
		halfStarted.Of("db.service"): "/run/regent-units/db.service.half",
		earlierWork.Of("db.service"): "/run/regent-units/db.service.ran",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
