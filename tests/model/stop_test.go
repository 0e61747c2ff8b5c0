package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/stop"
)

func TestNoAppRunsAfterItsStopWasConfirmed(t *testing.T) {
	holds(t, &stop.Model{})
	for _, flaw := range []stop.Flaw{stop.IgnoresSerial, stop.SkipsWrite, stop.AnswersEarly} {
		if v := model.Explore(&stop.Model{Flaw: flaw}); v.Broken == "" {
			t.Errorf("%s: expected the app to run: %v", flaw, v)
		}
	}
}
