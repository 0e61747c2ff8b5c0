package peer

// How does a node hold its program still? It attaches to each thread, as a debugger does. Only the node can undo that.
// SIGSTOP would not do: anybody's SIGCONT ends it, and systemd and shells send that signal.

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/procinfo"
)

// allowHold is called in the program. It fails only on kernels that need no such permission.
func allowHold(nodePID int) { _ = unix.Prctl(unix.PR_SET_PTRACER, uintptr(nodePID), 0, 0, 0) }

// checkHold tries whether the system allows a hold. The process does not notice that.
func checkHold(pid int) (err error) {
	if err := procinfo.CheckNamespace(); err != nil {
		return err
	}
	<-async.Go(func() {
		runtime.LockOSThread() // the end of the thread detaches it
		err = ptrace(unix.PTRACE_SEIZE, pid, 0)
	})
	if err != nil {
		return fmt.Errorf("ptrace: %w", err)
	}
	return nil
}

// hold returns when no thread of the process runs or is inside a system call. After an error, the caller must kill the process.
func hold(ctx context.Context, pid int) (release func(), _ error) {
	held, released := make(chan error), make(chan struct{})
	ended := async.Go(func() {
		// Only the thread that has attached may detach. It ends with this goroutine, which also frees the threads of a killed program.
		runtime.LockOSThread()
		t := tracer{pid: pid, threads: map[int]*thread{}}
		err := t.stopAll(ctx)
		held <- err
		if err == nil {
			<-released
			t.detach()
		}
	})
	if err := <-held; err != nil {
		return nil, err
	}
	return func() {
		close(released)
		<-ended
	}, nil
}

type tracer struct {
	pid     int
	threads map[int]*thread
}

type thread struct {
	isStill bool
	signal  unix.Signal // that it was about to get; 0: none
}

// stopAll repeats until a list has only threads that stood still before it was read. These can't have made new ones.
func (t *tracer) stopAll(ctx context.Context) error {
	for {
		ids, err := procinfo.Threads(t.pid)
		if err != nil {
			return err
		}
		complete := true
		for _, id := range ids {
			if th := t.threads[id]; th != nil && th.isStill {
				continue
			}
			complete = false
			if err := t.stop(id); err != nil && id == t.pid { // another thread may be ending, and leaves the list then
				return fmt.Errorf("ptrace: %w", err)
			}
		}
		if complete {
			return nil
		}
		if !async.Sleep(ctx, time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// stop asks a thread to stand still, or looks whether it does by now.
func (t *tracer) stop(id int) error {
	th := t.threads[id]
	if th == nil {
		if err := ptrace(unix.PTRACE_SEIZE, id, unix.PTRACE_O_EXITKILL); err != nil {
			return err
		}
		t.threads[id] = &thread{}
		return unix.PtraceInterrupt(id)
	}
	var status unix.WaitStatus
	changed, err := unix.Wait4(id, &status, unix.WALL|unix.WNOHANG, nil)
	switch {
	case err != nil || changed == 0:
	case !status.Stopped():
		delete(t.threads, id)
	case status>>16 == unix.PTRACE_EVENT_STOP:
		th.isStill = true
	default:
		th.isStill = true
		th.signal = status.StopSignal()
	}
	return err
}

func (t *tracer) detach() {
	for id, th := range t.threads {
		_ = ptrace(unix.PTRACE_DETACH, id, uintptr(th.signal)) // fails if the program was killed
	}
}

// ptrace is for the requests whose last argument package unix can't set.
func ptrace(request, id int, data uintptr) error {
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(id), 0, data, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
