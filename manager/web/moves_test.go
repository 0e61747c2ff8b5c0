package web

import (
	"testing"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

func TestMovesEndWithThePresentEpoch(t *testing.T) {
	app := &status.App{Name: "web", Node: "b@h", Epoch: 3}
	moves := withNewest([]explain.Move{{Claim: audit.Event{Epoch: 2}}}, app)
	if len(moves) != 2 || moves[1].Claim.Epoch != 3 {
		t.Fatalf("the moves are %+v", moves)
	}
	if again := withNewest(moves, app); len(again) != 2 {
		t.Errorf("the history has the epoch, but the moves are %+v", again)
	}
}
