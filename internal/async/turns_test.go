package async

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestFloodOfReadsLeavesTimeAndTurnsForOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const flood, readTakes = 50, time.Second
		turns, begun := NewTurns(), time.Now()
		read := func(login string) {
			done, err := turns.Take(t.Context(), login)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(readTakes)
			done()
		}
		var viewer sync.WaitGroup
		for range flood {
			viewer.Go(func() { read("viewer") })
		}
		synctest.Wait()
		if read("operator"); time.Since(begun) > 5*readTakes {
			t.Errorf("the operator has waited %v", time.Since(begun))
		}
		if viewer.Wait(); time.Since(begun) < 2*flood*readTakes {
			t.Errorf("%d reads took only %v", flood, time.Since(begun))
		}
		time.Sleep(readTakes) // the last pause
	})
}
