//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// slowDisk delays each fsync of the processes that the host starts from now on. It also delays each
// open with O_SYNC: nats-server writes its votes that way, with one write for each open.
//
// A seccomp filter makes the kernel ask this process before such a call. Other calls keep their
// speed, which they don't under strace.
func (h *host) slowDisk(delay time.Duration) error {
	const (
		load   = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		equal  = unix.BPF_JMP | unix.BPF_JEQ
		number = 0  // offset of the call's number in struct seccomp_data
		third  = 32 // offset of its third argument
	)
	filter := []unix.SockFilter{
		{Code: load, K: number},
		{Code: equal, K: unix.SYS_FSYNC, Jt: 4},
		{Code: equal, K: unix.SYS_FDATASYNC, Jt: 3},
		{Code: equal, K: unix.SYS_OPENAT, Jf: 3},
		{Code: load, K: third},
		{Code: unix.BPF_JMP | unix.BPF_JSET, K: unix.O_SYNC, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	var listener uintptr
	var errno unix.Errno
	h.in.do(func() {
		listener, _, errno = unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
			unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV,
			uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})))
	})
	if errno != 0 {
		return fmt.Errorf("a slow disk needs seccomp of Linux 5.19: %w", errno)
	}
	h.diskDelay.Store(int64(delay))
	go h.delayCalls(listener)
	return nil
}

// delayCalls lets each intercepted system call continue after diskDelay. It
// returns when the host is shut down.
func (h *host) delayCalls(listener uintptr) {
	var calls sync.WaitGroup
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, -1); errors.Is(err, unix.EINTR) || ready[0].Revents == unix.POLLERR {
			continue // a signal has interrupted the wait
		}
		if ready[0].Revents&unix.POLLIN == 0 {
			break
		}
		var call [10]uint64 // struct seccomp_notif; it begins with the ID
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call))); errno != 0 {
			continue // the caller was killed
		}
		calls.Go(func() {
			time.Sleep(time.Duration(h.diskDelay.Load()))
			answer := struct {
				id, _    uint64
				_, flags uint32
			}{id: call[0], flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			for errno := unix.EINTR; errno == unix.EINTR; {
				_, _, errno = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&answer)))
			}
		})
	}
	calls.Wait()
	_ = unix.Close(int(listener))
}
