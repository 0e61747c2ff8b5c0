package osproc

import (
	"os/exec"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

func TestAProcessThatComputesIsBusy(t *testing.T) {
	t.Parallel()
	start := func(args ...string) int {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		return cmd.Process.Pid
	}
	computes, rests := start("sh", "-c", "while :; do :; done"), start("sleep", "1000")
	wait.For(t, "only one process is busy", func() bool {
		busy := busyOnes([]int{computes, rests})
		return busy[computes] && !busy[rests]
	})
}
