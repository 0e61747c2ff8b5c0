package manager

import (
	"testing"

	"github.com/regent/regent/policy/voters"
)

func TestOldCertificateDoesNotHideALostDisk(t *testing.T) {
	r := voters.Guess([]voters.Seat{{Node: "a@h"}, {Node: "b@h"}, {Node: "c@h"}})
	for _, n := range r.Voters {
		r = r.WithDisk(n, "old")
	}
	s := &seat{roster: &roster{self: "c@h"}}
	s.roster.value.Store(&r)
	if s.admitDisk("old", "a@h", "new") != nil || s.admitDisk("old", "a@h", "old") != nil {
		t.Error("a single empty voter is refused")
	}
	if s.admitDisk("old", "b@h", "new") == nil {
		t.Error("a majority of empty voters is admitted")
	}
}
