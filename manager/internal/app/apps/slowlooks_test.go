package apps

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestHangingExaminationIsAProblemOfItsAppAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		looks, disk, looked := slowLooks{}, make(chan struct{}), 0
		look := func() { looked++ }
		if looks.hangs("a", func() { <-disk }) || looks.hangs("a", look) {
			t.Error("a slow examination counts as hanging")
		}
		time.Sleep(answerMax)
		if !looks.hangs("a", look) || looks.hangs("b", look) || looked != 1 {
			t.Errorf("only a must hang, and only b be examined; %d examinations", looked)
		}
		close(disk)
		if synctest.Wait(); looks.hangs("a", look) || looked != 2 {
			t.Error("a is not examined again")
		}
	})
}
