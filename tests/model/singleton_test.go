package model_test

import (
	"testing"

	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/singleton"
)

func TestOneCopyOfASingletonRuns(t *testing.T) {
	scope.Slow(t)
	holds(t, &singleton.Model{})
	flaws := []singleton.Flaw{singleton.NoCompare, singleton.ClaimsOwned, singleton.ClaimsYoung, singleton.StartsUnread, singleton.CountsFromAck, singleton.FreesEarly}
	if *everything {
		flaws = append(flaws, singleton.NoBucketName, singleton.ClaimsDoubtful, singleton.ReplacesLate, singleton.FreesDoubtful)
	}
	for _, flaw := range flaws {
		if v := model.Explore(&singleton.Model{Flaw: flaw}); v.Broken == "" {
			t.Errorf("%s: expected two copies: %v", flaw, v)
		}
	}
}

func TestOneCopyOfASingletonRunsAfterAPowerFailure(t *testing.T) {
	scope.Slow(t)
	holds(t, &singleton.Model{PowerFails: true})
	flaws := []singleton.Flaw{singleton.IgnoresRestart, singleton.StartsInNewTerm}
	if *everything {
		flaws = append(flaws, singleton.TrustsLateWrite, singleton.FreesInNewTerm)
	}
	for _, flaw := range flaws {
		if v := model.Explore(&singleton.Model{Flaw: flaw, PowerFails: true}); v.Broken == "" {
			t.Errorf("%s: expected two copies: %v", flaw, v)
		}
	}
}
