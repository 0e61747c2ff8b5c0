package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/stranded"
)

func TestNoAppMovesAwayFromStrandedState(t *testing.T) {
	holds(t, &stranded.Model{})
	for _, flaw := range []stranded.Flaw{stranded.NoLastLook, stranded.ReleasesSilent, stranded.GivesUpLost, stranded.WritesBlindly} {
		if v := model.Explore(&stranded.Model{Flaw: flaw}); v.Broken == "" {
			t.Errorf("%s: expected the app to move: %v", flaw, v)
		}
	}
}

func TestNoGroupMovesAwayFromTheStateOfAFollower(t *testing.T) {
	holds(t, &stranded.Model{Follows: true})
	if v := model.Explore(&stranded.Model{Follows: true, Flaw: stranded.FollowsHead}); v.Broken == "" {
		t.Errorf("%s: expected the app to move: %v", stranded.FollowsHead, v)
	}
	if v := model.Explore(&stranded.Model{Follows: true, Flaw: stranded.KeepsHead}); v.Stuck == 0 {
		t.Errorf("%s: expected the group to be stuck: %v", stranded.KeepsHead, v)
	}
}

func TestAQuestionStopsAMoveButNoFailover(t *testing.T) {
	for _, follows := range []bool{false, true} {
		holds(t, &stranded.Model{IsQuestion: true, Follows: follows})
	}
	if v := model.Explore(&stranded.Model{IsQuestion: true, Flaw: stranded.HeedsNoQuestion}); v.Broken == "" {
		t.Errorf("%s: expected the app to move: %v", stranded.HeedsNoQuestion, v)
	}
	if v := model.Explore(&stranded.Model{IsQuestion: true, Flaw: stranded.AwaitsQuestion}); v.Stuck == 0 {
		t.Errorf("%s: expected the app to be stuck: %v", stranded.AwaitsQuestion, v)
	}
}
