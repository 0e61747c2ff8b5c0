package systemd

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/tests/kit/wait"
)

// Plain directories play the cgroups. The kernel tells of both in the same way.
func TestAStandInSleepsUntilItsSliceHasACgroup(t *testing.T) {
	for name, c := range map[string]struct{ hasSlice, losesSlice bool }{
		"the slice is there": {hasSlice: true}, "the slice comes": {}, "the slice is made anew": {hasSlice: true, losesSlice: true},
	} {
		t.Run(name, func(t *testing.T) {
			slice := cgroup.Dir(t.TempDir()).Child("slice")
			service := string(slice.Child("service"))
			end, err := slice.SignalFirstChild(cgroupSignal)
			if err != nil {
				t.Skip("SKIPPED: needs F_NOTIFY: ", err)
			}
			end()
			if c.hasSlice {
				check(t, os.Mkdir(string(slice), 0o700))
			}
			var looks atomic.Int32
			stirs := NewStirs()
			defer signal.Stop(stirs)
			isGone := func() bool { looks.Add(1); return disk.Missing(service) }
			mayHaveRun := func() bool { looks.Add(1); return true }
			defer async.Start(t.Context(), func(ctx context.Context) { stirSelf(ctx, slice, isGone, mayHaveRun) })()
			wait.For(t, "the stand-in has stopped looking", func() bool {
				before := looks.Load()
				time.Sleep(3 * Tick)
				return before > 0 && looks.Load() == before
			})

			if c.losesSlice {
				check(t, unix.Rmdir(string(slice)))
			}
			check(t, os.MkdirAll(service, 0o700))
			for range 3 { // the first may be an old one
				if !async.ReceiveWithin(t.Context(), stirs, wait.Patience) {
					t.Fatal("the stand-in sleeps while its unit starts")
				}
			}
		})
	}
}

func TestAStandInLooksAtOnceAfterItsUnitHasRun(t *testing.T) {
	const runsAt, endsAt = 5, 13
	ctx, cancel := context.WithCancel(t.Context())
	tick, lookedAt := 0, []int{}
	isGone := func() bool { // follows each stir
		lookedAt = append(lookedAt, tick)
		return false
	}
	stirSelf(ctx, "", isGone, func() bool {
		tick++
		if tick == endsAt {
			cancel()
		}
		return tick == runsAt
	})
	if want := []int{0, 1, 2, 5, 6, 7}; !slices.Equal(lookedAt, want) {
		t.Errorf("it has looked at the ticks %v, want %v", lookedAt, want)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
