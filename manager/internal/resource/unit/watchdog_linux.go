package unit

// How does a frozen unit survive its WatchdogSec? The timers of systemd go on, so the node feeds the watchdog.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/resource/systemd"
)

const (
	notifySocket = "/run/systemd/notify"
	feedEvery    = 100 * time.Millisecond // so the unit has nearly its whole time after the thaw
)

// FeedWatchdog feeds the watchdog of a frozen unit until ctx ends. It returns at once if the unit has none.
func FeedWatchdog(ctx context.Context, name string) error {
	pid, err := watchedProcess(ctx, name)
	for err != nil && async.Sleep(ctx, feedEvery) { // while systemd hangs, no watchdog fires
		pid, err = watchedProcess(ctx, name)
	}
	for pid != 0 && ctx.Err() == nil {
		if err := feedAs(pid); err != nil {
			return fmt.Errorf("the node can't feed the watchdog of the frozen unit (WatchdogSec): %w", err)
		}
		async.Sleep(ctx, feedEvery)
	}
	return nil
}

// WatchdogTime returns the unit's WatchdogSec, or 0 if it has none.
func WatchdogTime(ctx context.Context, name string) (limit time.Duration, _ error) {
	err := withService(ctx, name, systemd.AnswerMax, func(s conn) error {
		usec, err := systemd.ServiceProperty[uint64](s.Conn, "WatchdogUSec")
		if usec < math.MaxInt64/uint64(time.Microsecond) {
			limit = time.Duration(usec) * time.Microsecond
		}
		return err
	})
	return limit, err
}

// watchedProcess returns the main process of a unit with a watchdog, or 0.
func watchedProcess(ctx context.Context, name string) (pid int32, _ error) {
	err := withService(ctx, name, systemd.WorkMax, func(s conn) error {
		limit, err := systemd.ServiceProperty[uint64](s.Conn, "WatchdogUSec")
		if limit == 0 || limit == math.MaxUint64 {
			return err
		}
		main, err := systemd.ServiceProperty[uint32](s.Conn, "MainPID")
		pid = int32(main)
		return err
	})
	return pid, err
}

// feedAs speaks for another process, as sd_pid_notify(3) does. That needs CAP_SYS_ADMIN.
func feedAs(pid int32) error {
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }()
	sender := unix.UnixCredentials(&unix.Ucred{Pid: pid})
	err = unix.Sendmsg(socket, []byte("WATCHDOG=1"), sender, &unix.SockaddrUnix{Name: notifySocket}, 0)
	if errors.Is(err, unix.EAGAIN) { // systemd is busy, and will read the earlier messages
		return nil
	}
	return err
}
