package systemd

import (
	"testing"
)

// Drop-ins and running units of earlier releases have these names.
func TestStoredNamesStay(t *testing.T) {
	const name = "my-db@1.service"
	for got, want := range map[string]string{
		Gate.Of(name):       "/run/regent-units/my-db@1.service.gate",
		InUse.Of(name):      "/run/regent-units/my-db@1.service.used",
		Variables.Of(name):  "/run/regent-units/my-db@1.service.env",
		Condition.Of(name):  "/run/regent-units/my-db@1.service.open",
		SliceOf(name):       `regent-my\x2ddb\x401.service.slice`,
		DisksDelay.Of(name): `regent-my\x2ddb\x401.service.disks.service`,
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
