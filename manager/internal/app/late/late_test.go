package late

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestALateFunctionIsGivenUpOnceAndNotCalledBesideItself(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var told []string
		r := &Rule{Log: slog.New(slog.DiscardHandler), Instead: func(name string) { told = append(told, name) }}
		result := make(chan error, 1)
		start := func() <-chan error { return result }
		r.Enforce("f", "it does not run, so nothing happens")

		var err error
		go func() { err = r.Call("f", start) }()
		synctest.Wait()
		r.Enforce("f", "it is late")
		r.Enforce("f", "it is still late")
		synctest.Wait()
		if !errors.Is(err, ErrGivenUp) || len(told) != 1 {
			t.Fatalf("the call has returned %v, and the program was told of %q", err, told)
		}
		if err := r.Call("f", start); !errors.Is(err, ErrStillRuns) {
			t.Errorf("beside the late call: %v", err)
		}

		result <- nil
		synctest.Wait()
		own := errors.New("its own error")
		result <- own
		if err := r.Call("f", start); err != own {
			t.Errorf("after the late call: %v", err)
		}
	})
}
