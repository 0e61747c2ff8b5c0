package manager

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

func TestOldCertificateDoesNotHideALostDisk(t *testing.T) {
	r := voters.Guess([]voters.Seat{{Node: "a@h"}, {Node: "b@h"}, {Node: "c@h"}})
	for _, n := range r.Voters {
		r = r.WithDisk(n, "old")
	}
	s := &seat{disks: map[node.Name]shownDisk{}, roster: &roster{self: "c@h"}}
	s.roster.value.Store(&r)
	if s.admitDisk("old", "a@h", "new") != nil || s.admitDisk("old", "a@h", "old") != nil || s.admitDisk("old", "c@h", "older") != nil {
		t.Error("a single empty voter is refused")
	}
	if s.admitDisk("old", "b@h", "new") == nil {
		t.Error("a majority of empty voters is admitted")
	}
	s.roster.disks.Store(&heardDisks{at: time.Now().Add(time.Second), ids: map[node.Name]string{"a@h": "old"}})
	if err := s.admitDisk("old", "b@h", "new"); err != nil {
		t.Errorf("a@h has answered that it has its data: %v", err)
	}
	s.roster.disks.Store(nil)
	s.roster.value.Store(new(r.WithDisk("a@h", "newest")))
	if err := s.admitDisk("old", "b@h", "new"); err != nil {
		t.Errorf("a@h has got a copy long ago: %v", err)
	}
}
