package policy

import (
	"testing"
	"time"
)

func TestAbortWaitsForOtherAppsOnlyWithALease(t *testing.T) {
	for abort, want := range map[Abort]bool{
		{Fenced: true, OthersRun: true}:        true,
		{}:                                     false,
		{Waited: time.Second}:                  true,
		{Waited: time.Second, OthersRun: true}: false,
		{Waited: 6 * time.Second, OthersRun: true}: true,
	} {
		if abort.Due() != want {
			t.Errorf("%+v: due is %v", abort, !want)
		}
	}
}
