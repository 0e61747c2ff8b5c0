package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/freeze"
)

func TestFrozenAppNeverRunsAfterItsSuccessor(t *testing.T) {
	correct := freeze.Model{Fence: 2, StillBy: 3, Expire: 4}
	holds(t, &correct)
	holds(t, &freeze.Model{Fence: 2, StillBy: 4, Expire: 5}) // a function runs for most of that time, because it may still return
	flawed := map[string]freeze.Model{"the freeze may take until the expiry": {Fence: 2, StillBy: 4, Expire: 4}}
	for _, flaw := range []freeze.Flaw{
		freeze.NoRenewal, freeze.NoProof, freeze.ProofIsRead, freeze.ProofComesFirst, freeze.ProofOutlasts, freeze.FromAnswer,
		freeze.WaitsForFreeze, freeze.TrustsOrder, freeze.ArmsAfterThaw, freeze.OneLock,
	} {
		m := correct
		m.Flaw = flaw
		flawed[string(flaw)] = m
	}
	for name, m := range flawed {
		t.Run(name, func(t *testing.T) {
			v := model.Explore(&m)
			if v.Broken == "" {
				t.Error("expected that the old copy runs")
			}
			t.Log(v)
		})
	}
}
