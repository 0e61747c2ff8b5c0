package pause

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestHangIsFoundBetweenEndlessPauses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := Of(With(ctx))
		c.Attach(NoProcesses{})
		go func() {
			for ctx.Err() == nil {
				_, _ = c.Pause(time.Second)
				time.Sleep(time.Second)
			}
		}()
		synctest.Wait()
		var paused []time.Duration
		hangs := errors.New("no answer")
		err := c.Check(ctx, func() error {
			before := c.Total()
			time.Sleep(10500 * time.Millisecond)
			paused = append(paused, c.Total()-before)
			return hangs
		})
		if err != hangs || len(paused) != 2 || paused[0] == 0 || paused[1] != 0 {
			t.Errorf("result: %v; time of the pauses in each attempt: %v", err, paused)
		}
		cancel()
		time.Sleep(time.Minute)
	})
}

func TestFailureWithoutAPauseIsNotRepeated(t *testing.T) {
	attempts := 0
	err := Of(With(t.Context())).Check(t.Context(), func() error {
		attempts++
		return errors.New("refused")
	})
	if err == nil || attempts != 1 {
		t.Errorf("%d attempts: %v", attempts, err)
	}
}
