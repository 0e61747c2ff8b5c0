package doctor

import (
	"context"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
	"github.com/regent/regent/tests/kit/bubble"
)

func TestOnlyAQuorumThatStaysAwayIsAFinding(t *testing.T) {
	all := []node.Name{"n@a", "n@b", "n@c"}
	for name, c := range map[string]struct {
		first     status.Quorum
		comesAt   time.Duration
		wantOK    bool
		wantAfter time.Duration
	}{
		"a quorum":                             {status.Quorum{OK: true, Voters: all, Up: all}, time.Hour, true, 0},
		"a node that is new":                   {status.Quorum{Voters: all, Up: all}, time.Second, true, time.Second},
		"no leader for long":                   {status.Quorum{Voters: all, Up: all}, time.Hour, false, electionMax},
		"voters that a new node has not heard": {status.Quorum{Voters: all, Up: all[:1]}, time.Second, true, time.Second},
		"lost disks":                           {status.Quorum{Voters: all, Up: all, LostDisks: all[1:]}, time.Second, false, 0},
	} {
		bubble.Test(t, func(t *testing.T) {
			begin := time.Now()
			doc := AfterElection(t.Context(), &status.Document{Quorum: c.first}, func(context.Context) (*status.Document, error) {
				later := c.first
				later.OK = time.Since(begin) >= c.comesAt
				return &status.Document{Quorum: later}, nil
			})
			if took := time.Since(begin); doc.Quorum.OK != c.wantOK || took != c.wantAfter {
				t.Errorf("%s: the quorum is %t after %v", name, doc.Quorum.OK, took)
			}
		})
	}
}

func TestTheDoctorWaitsUntilANewNodeHasReadTheStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		booting := &status.Document{Quorum: status.Quorum{OK: true}, WaitFault: fault.NoStore}
		ready := &status.Document{Quorum: status.Quorum{OK: true}}
		if AfterElection(t.Context(), booting, func(context.Context) (*status.Document, error) { return ready, nil }) != ready {
			t.Error("the doctor judges a node that has no records yet")
		}
	})
}
