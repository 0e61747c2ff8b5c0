package cgroup

import (
	"os"
	"os/signal"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/tests/kit/wait"
)

func TestEachStepToAChildSendsASignal(t *testing.T) {
	slice := newCgroup(t).Child("slice")
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGIO)
	defer signal.Stop(signals)
	expectSignal := func(what string, step func() error) {
		end, err := slice.SignalFirstChild(unix.SIGIO)
		if err != nil {
			t.Skip("SKIPPED: needs F_NOTIFY: ", err)
		}
		defer end()
		if err := step(); err != nil {
			t.Fatal(err)
		}
		if !async.ReceiveWithin(t.Context(), signals, wait.Patience) {
			t.Fatal("no signal after", what)
		}
	}
	create := func() error { return slice.Create(0o700) }
	expectSignal("the creation", create)
	expectSignal("the removal", slice.RemoveLeaf)
	expectSignal("the second creation", create)
	expectSignal("the first child", func() error { return slice.Child("service").Create(0o700) })
}
