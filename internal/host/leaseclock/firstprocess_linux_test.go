package leaseclock

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

const busyChildEnv = "LEASECLOCK_TEST_BUSY"

// busyChild asks for all signals, and arms the timer. Its goroutines then compute, and print "late" if they run after the deadline.
func busyChild() {
	signal.Notify(make(chan os.Signal, 100))
	t, err := NewKill()
	deadline := Now() + time.Second
	if err != nil || t.Arm(deadline) != nil {
		os.Exit(3)
	}
	for range 8 {
		go func() {
			for Now() < deadline+500*time.Millisecond {
			}
			fmt.Println("late")
		}()
	}
	fmt.Println("armed")
	time.Sleep(time.Minute)
	os.Exit(4)
}

func TestKillTimerEndsProcess1(t *testing.T) {
	for _, frozen := range []bool{false, true} {
		t.Run(fmt.Sprint("frozen=", frozen), func(t *testing.T) {
			out, err := os.Create(filepath.Join(t.TempDir(), "out"))
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			printed := func() string {
				text, _ := os.ReadFile(out.Name())
				return string(text)
			}
			cmd := exec.CommandContext(t.Context(), os.Args[0])
			cmd.Env = append(os.Environ(), busyChildEnv+"=1", "GOMAXPROCS=4")
			cmd.Stdout = out
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
			if err := cmd.Start(); err != nil {
				t.Skip("SKIPPED: a PID namespace needs root: ", err)
			}
			if frozen {
				wait.For(t, "the timer is armed", func() bool { return printed() != "" })
				_ = cmd.Process.Signal(syscall.SIGSTOP) // on a busy machine, the process may have ended
				time.Sleep(1600 * time.Millisecond)
				_ = cmd.Process.Signal(syscall.SIGCONT)
			}
			err = cmd.Wait()
			if cmd.ProcessState.ExitCode() != 2 || frozen && strings.Contains(printed(), "late") {
				t.Errorf("the process has ended with %v, and has printed %q", err, printed())
			}
		})
	}
}
