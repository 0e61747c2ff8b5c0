package compose

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/kit/wait"
)

func TestTheEndOfAProcessWakesTheStandIn(t *testing.T) {
	fd, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		t.Skip("SKIPPED: needs pidfd_open: ", err)
	}
	cmd := exec.CommandContext(t.Context(), "sleep", "1000")
	must(t, unix.Close(fd), cmd.Start())
	own, cancel := lifeOf(t.Context(), os.Getpid())
	defer cancel()
	other, cancel := lifeOf(t.Context(), cmd.Process.Pid)
	defer cancel()
	must(t, other.Err(), cmd.Process.Kill())
	wait.For(t, "the context ends with its process", func() bool { return other.Err() != nil })
	_ = cmd.Wait() // it reports the kill
	must(t, own.Err())

	none, cancel := lifeOf(t.Context(), anyProcess("/no-such"))
	defer cancel()
	says(t, "a cgroup without a process", none.Err(), "canceled")
}
