package cgroup

// How are processes frozen, so that nobody thaws them by accident? It needs Linux 5.2. Two locks hold each process:
//
//  1. Its cgroup is frozen. That is always a cgroup of the caller's own, because systemd and Docker thaw theirs for a stop.
//  2. Each thread has a pending SIGSTOP. If somebody thaws the cgroup, the thread stops before its next instruction.
//
// Check finds a lock that is open, and the caller then kills the processes. SIGKILL needs no thaw.

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

// Box is a cgroup that only the caller manages. It includes the cgroups below it.
type Box Dir

// Freeze returns when no process of the cgroup runs or is inside a system call.
func (b Box) Freeze(ctx context.Context) error {
	if err := Dir(b).freeze(); err != nil {
		return err
	}
	for pause := 200 * time.Microsecond; !Dir(b).reports("frozen 1"); pause = min(2*pause, 4*time.Millisecond) {
		if !async.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
	return b.Check()
}

// Check fails if the cgroup is not frozen. It sends SIGSTOP again, because anybody's SIGCONT removes that signal.
func (b Box) Check() error {
	if Dir(b).freezeOrder() != "1" {
		return errors.New("somebody else has thawed its cgroup")
	}
	for _, thread := range Dir(b).idsInTree("cgroup.threads") { // a signal to the process would let its other threads run for a moment
		_, _, _ = unix.Syscall(unix.SYS_TKILL, uintptr(thread), uintptr(unix.SIGSTOP), 0)
	}
	return nil
}

// Thaw lets the processes run again. They have never stopped, so their parents notice nothing.
func (b Box) Thaw() error {
	for _, pid := range Dir(b).Processes() {
		_ = unix.Kill(pid, unix.SIGCONT)
	}
	return Dir(b).thaw()
}
