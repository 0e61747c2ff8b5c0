package compose

// How does the stand-in sleep while nothing happens? A cgroup can't become empty while one of its processes lives.

import (
	"context"
	"os"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
)

// lifeOf returns a context that ends with a process. It has ended already if the process is gone, or if the kernel
// can't tell, as before Linux 5.3. It is only a hint when to look, and proves nothing.
func lifeOf(ctx context.Context, pid int) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		cancel()
		return ctx, cancel
	}
	_ = unix.SetNonblock(fd, true) // after a failure, Read returns at once
	file := os.NewFile(uintptr(fd), "pidfd")
	context.AfterFunc(ctx, func() { _ = file.Close() })
	go func() {
		defer cancel()
		if conn, err := file.SyscallConn(); err == nil {
			_ = conn.Read(hasEnded)
		}
	}()
	return ctx, cancel
}

func hasEnded(pidfd uintptr) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}, 0)
	return n != 0
}

// anyProcess returns 0 if the cgroup has none.
func anyProcess(c cgroup.Dir) int {
	if pids := c.Members(); len(pids) > 0 {
		return pids[0]
	}
	return 0
}
