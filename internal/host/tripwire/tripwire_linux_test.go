package tripwire

import (
	"os/exec"
	"syscall"
	"testing"
)

// endOfTarget lets act() aim at a process, and then sends it SIGTERM. It returns the signal that has ended the process.
func endOfTarget(t *testing.T, act func(pid int) error) syscall.Signal {
	t.Helper()
	target := exec.Command("sleep", "1000")
	target.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := target.Start(); err != nil {
		t.Fatal(err)
	}
	if err := act(target.Process.Pid); err != nil {
		t.Error(err)
	}
	if err := target.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if target.Wait() == nil {
		t.Fatal("the process has ended by itself")
	}
	return target.ProcessState.Sys().(syscall.WaitStatus).Signal()
}

func TestAWireKillsItsLastTargetWhicheverEndClosesFirst(t *testing.T) {
	readingFirst := func(w Wire) { Wire{w.writing, w.reading}.Trip() }
	for name, c := range map[string]struct {
		factor int // of the process's ID
		trip   func(Wire)
		want   syscall.Signal
	}{
		"a process":         {1, Wire.Trip, syscall.SIGKILL},
		"a group":           {-1, Wire.Trip, syscall.SIGKILL},
		"the reading first": {1, readingFirst, syscall.SIGKILL},
		"nobody":            {0, Wire.Trip, syscall.SIGTERM},
	} {
		got := endOfTarget(t, func(pid int) error {
			w, err := New(syscall.SIGKILL)
			if err != nil {
				return err
			}
			defer c.trip(w)
			if err := w.Aim(pid); err != nil {
				return err
			}
			return w.Aim(c.factor * pid)
		})
		if got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestAnEndThatIsDisarmedSendsNothing(t *testing.T) {
	got := endOfTarget(t, func(pid int) error {
		reading, writing, err := Pipe()
		if err != nil {
			return err
		}
		defer reading.Close()
		if err := reading.Arm(syscall.SIGKILL); err != nil {
			return err
		}
		if err := reading.Aim(pid); err != nil {
			return err
		}
		reading.Disarm()
		wasCut := reading.IsCut()
		writing.Close()
		if wasCut || !reading.IsCut() {
			t.Errorf("IsCut is %v before the close, and %v after it", wasCut, reading.IsCut())
		}
		return nil
	})
	if got != syscall.SIGTERM {
		t.Errorf("got %v", got)
	}
}
