package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/voterchange"
)

// Whichever servers die during a change of the voters, no acknowledged write is lost. The change ends
// when they are back.
func TestChangeOfVotersLosesNoWrite(t *testing.T) {
	for name, m := range map[string]voterchange.Model{
		"one to three":               {From: 0b1, To: 0b111, App: 0b1},
		"three to one":               {From: 0b111, To: 0b1, App: 0b100},
		"three to one, three copies": {From: 0b111, To: 0b1, App: 0b111},
		"three to a new one":         {From: 0b111, To: 0b1000, App: 0b111},
		"three to five":              {From: 0b111, To: 0b11111, App: 0b1},
		"five to three":              {From: 0b11111, To: 0b111, App: 0b10000},
		"another single voter":       {From: 0b1, To: 0b10, App: 0b1},
		"a living voter is replaced": {From: 0b111, To: 0b1011, App: 0b100},
		"a lost voter is replaced":   {From: 0b111, To: 0b1011, App: 0b111, Lost: 0b100},
		"a lost spare is replaced":   {From: 0b111, To: 0b10011, App: 0b111, Lost: 0b1100, Dropped: 0b1000},
	} {
		m.Deaths = 2
		t.Run(name, func(t *testing.T) { holds(t, &m) })
	}
	for _, flaw := range []voterchange.Flaw{voterchange.IgnoresApps, voterchange.TrustsEvacuate, voterchange.RemovesOnlyCopy} {
		if v := model.Explore(&voterchange.Model{From: 0b111, To: 0b1011, App: 0b100, Deaths: 1, Flaw: flaw}); v.Broken != "an acknowledged write is lost" {
			t.Errorf("%s: expected a lost write: %v", flaw, v)
		}
	}
	if v := model.Explore(&voterchange.Model{From: 0b111, To: 0b1000, App: 0b111, Flaw: voterchange.IgnoresJoining}); v.Broken != "a copy is dropped instead of moved" {
		t.Errorf("%s: expected a dropped copy: %v", voterchange.IgnoresJoining, v)
	}
}
