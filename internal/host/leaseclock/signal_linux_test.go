package leaseclock

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

const timerChildEnv = "LEASECLOCK_TEST_TIMER"

func TestMain(m *testing.M) {
	if d := os.Getenv(timerChildEnv); d != "" {
		timerChild(d)
	}
	if os.Getenv(busyChildEnv) != "" {
		busyChild()
	}
	m.Run()
}

// timerChild runs in a child process. It sets the kill timer to the given duration, prints the result,
// and waits until stdin is closed.
func timerChild(text string) {
	d, err := time.ParseDuration(text)
	t, errNew := NewKill()
	if err = errors.Join(err, errNew); err == nil {
		err = t.Arm(Now() + time.Hour)
	}
	if err == nil && d > 0 {
		err = t.Arm(Now() + d)
	} else if err == nil {
		err = t.Arm(0)
	}
	fmt.Println("armed", err)
	_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
	t.Close()
	os.Exit(0)
}

func startTimerChild(t *testing.T, d string) (*exec.Cmd, func()) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), timerChildEnv+"="+d)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || line != "armed <nil>\n" {
		t.Fatalf("child: %q, %v", line, err)
	}
	return cmd, func() { _ = in.Close() }
}

func TestKillTimerEndsAStoppedProcess(t *testing.T) {
	t.Parallel()
	cmd, _ := startTimerChild(t, "2s")
	if err := cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	err := cmd.Wait()
	status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		t.Fatalf("ended with %v, want SIGKILL", err)
	}
}

func TestKillTimerCanBeDisarmed(t *testing.T) {
	cmd, end := startTimerChild(t, "0s")
	end()
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
}

// The kernel's timer is set early, so a running process must postpone it.
func TestKillTimerSparesARunningProcessUntilItsDeadline(t *testing.T) {
	t.Parallel()
	began := Now()
	cmd, _ := startTimerChild(t, "10s")
	if err := cmd.Wait(); err == nil || Now()-began < 8200*time.Millisecond {
		t.Fatalf("ended with %v after %v", err, Now()-began)
	}
}
