package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/evidence"
)

// If a record loses its owner, a node that has had a heartbeat from that owner starts no second copy.
func TestLostOwnerStartsNoSecondCopy(t *testing.T) {
	holds(t, &evidence.Model{})
	for _, m := range []evidence.Model{{Flaw: evidence.TrustsRecord}, {Flaw: evidence.TrustsSession}, {Flaw: evidence.SilenceCounts}, {Unheard: true}} {
		if v := model.Explore(&m); v.Broken == "" {
			t.Errorf("%+v: expected two copies: %v", m, v)
		}
	}
	for _, flaw := range []evidence.Flaw{evidence.OutlivesLease, evidence.IgnoresRelease} {
		if v := model.Explore(&evidence.Model{Flaw: flaw}); v.Stuck == 0 {
			t.Errorf("%s: expected that the app stays down: %v", flaw, v)
		}
	}
}
