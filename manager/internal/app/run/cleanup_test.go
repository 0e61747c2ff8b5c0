package run

import (
	"errors"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestOnlyAPlannedStopRepeatsTheCleanup(t *testing.T) {
	const stopTimeout, never = 10 * time.Second, time.Hour
	for name, tt := range map[string]struct {
		end           func(*Instance)
		worksAt, want time.Duration
	}{
		"the cleanup works in the end": {(*Instance).Stop, 4 * time.Second, 4500 * time.Millisecond},
		"it keeps failing":             {(*Instance).Stop, never, stopTimeout},
		"the lease ends meanwhile":     {func(i *Instance) { i.Stop(); time.Sleep(2 * time.Second); i.Kill(nil) }, never, 2 * time.Second},
		"a kill":                       {func(i *Instance) { i.Kill(nil) }, never, 0},
		"a hang":                       {func(i *Instance) { i.MarkUnhealthy("hangs") }, never, 0},
	} {
		bubble.Test(t, func(t *testing.T) {
			began := time.Now()
			i := Launch(stopTimeout, func(i *Instance) (Result, error) {
				i.cleanUp = func() error {
					if time.Since(began) < tt.worksAt {
						return errors.New("busy")
					}
					return nil
				}
				<-i.Ending().Done()
				return Result{}, nil
			})
			tt.end(i)
			if err := i.Result().CleanupErr; time.Since(began) != tt.want || (err != nil) != (tt.worksAt == never) {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
		})
	}
}
