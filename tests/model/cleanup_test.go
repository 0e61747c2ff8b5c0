package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/cleanup"
)

func TestCleanupsOfAGroupEndWithinTheLease(t *testing.T) {
	correct := cleanup.Model{Late: 1, Kill: 2, Timeouts: [3]int{2, 4, 3}, Hangs: 4}
	holds(t, &correct)
	breaks := func(name string, m cleanup.Model, rule string) {
		t.Run(name, func(t *testing.T) {
			v := model.Explore(&m)
			if v.Broken != rule {
				t.Errorf("expected that %s", rule)
			}
			t.Log(v)
		})
	}
	for flaw, rule := range map[cleanup.Flaw]string{
		cleanup.LongestOnly:  cleanup.TooLate,
		cleanup.MovesEarly:   cleanup.TooLate,
		cleanup.NodeOrders:   cleanup.TooLate,
		cleanup.DiesWithNode: cleanup.TooLate,
		cleanup.NeverMoves:   cleanup.NeedlessKill,
	} {
		flawed := correct
		flawed.Flaw = flaw
		breaks(string(flaw), flawed, rule)
	}
}
