package osproc

import (
	"context"
	"io"
	"os"
	"runtime"
	"syscall"
	"time"
)

// Finished is the result of [Once].
type Finished struct {
	Status    int    // exit status; 128 plus the signal's number if a signal ended the command, as in a shell
	Output    []byte // standard output and error, in the order of arrival
	Truncated bool   // there was more output
}

// Once runs a command to its end and returns the first outputMax bytes of its output. words are the
// program and its arguments, without a shell. The command runs in a new process group with the same
// inherited variables as apps, and its standard input is empty.
//
// When the command or ctx ends, Once kills everything that is left of the group. If ctx ended
// first, the error is its cause.
func Once(ctx context.Context, words []string, outputMax int) (Finished, error) {
	if len(words) == 0 || words[0] == "" {
		return Finished{}, ErrNoCommand
	}
	env := inheritedOf(os.Environ())
	path, err := lookPath(words[0], "", variable(env, "PATH"))
	if err != nil {
		return Finished{}, err
	}
	// The kernel kills the command when the thread that started it ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return Finished{}, err
	}
	defer closeAll(null)
	r, w, err := os.Pipe()
	if err != nil {
		return Finished{}, err
	}
	c, err := startOnce(path, words, env, []*os.File{null, w, w})
	closeAll(w)
	if err != nil {
		closeAll(r)
		return Finished{}, err
	}
	read := make(chan Finished, 1)
	go func() { read <- readMost(r, outputMax) }()
	cut := c.untilEnd(ctx)
	state := c.reap()
	// Only a process that has left the group can still write output. Don't wait for it.
	_ = r.SetReadDeadline(time.Now().Add(drainGrace))
	f := <-read
	closeAll(r)
	if cut {
		return Finished{}, context.Cause(ctx)
	}
	f.Status = statusOf(state)
	return f, nil
}

// untilEnd waits until the command has ended, and reports whether ctx ended it. It kills the rest
// of the group while the command is a zombie, so that the group's number can't belong to anybody
// else.
func (c *child) untilEnd(ctx context.Context) (cut bool) {
	ended := make(chan struct{})
	go func() { c.awaitLeader(); close(ended) }()
	select {
	case <-ended:
	case <-ctx.Done():
		cut = true
		c.kill()
		<-ended
	}
	if c.othersAlive() {
		c.kill()
	}
	return cut
}

// readMost reads r to the end and keeps the first most bytes.
func readMost(r io.Reader, most int) (f Finished) {
	f.Output, _ = io.ReadAll(io.LimitReader(r, int64(most))) // on an error, keep what was read
	if len(f.Output) == most {
		more, _ := io.Copy(io.Discard, r) // a full pipe would block the command
		f.Truncated = more > 0
	}
	return f
}

func statusOf(state *os.ProcessState) int {
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		return 128 + int(ws.Signal())
	}
	return state.ExitCode()
}
