package osproc

import (
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/internal/async"
)

// Finished is the result of [Once].
type Finished struct {
	Status    int    `json:"status"`    // exit status; if a signal ended the command, 128 plus the signal's number
	Output    string `json:"output"`    // standard output and standard error together, as valid UTF-8
	Truncated bool   `json:"truncated"` // the output was longer than the limit
}

// Once runs a program with its arguments, and returns the first outputMax bytes of its output. It
// inherits the same variables as an app. When the program or ctx ends, Once kills the rest of its
// process group. If ctx ended first, the error is its cause.
//
// The group is not recorded. If the node is killed, the kernel kills only the first process.
func Once(ctx context.Context, args []string, outputMax int) (Finished, error) {
	if len(args) == 0 || args[0] == "" {
		return Finished{}, ErrNoCommand
	}
	path, err := lookPath(args[0], "", os.Getenv("PATH"))
	if err != nil {
		return Finished{}, err
	}
	// If the file system hangs, wait here. A wait between fork and exec would block Go's scheduler, and so the renewals of the lease.
	// This does not cover the interpreter of a script: the kernel opens that during the exec.
	if file, err := os.Open(path); err == nil {
		closeAll(file)
	}
	return execCall{Path: path, Args: args, Env: inherited(os.Environ()).list()}.once(ctx, outputMax)
}

func (call execCall) once(ctx context.Context, outputMax int) (Finished, error) {
	c, err := startChild(func(c *child, stdio []*os.File) error {
		if len(call.IDs) > 0 {
			_ = stdio[1].Chown(call.IDs[0], call.IDs[1]) // programs may open /dev/stdout again
		}
		return c.startDirectly(call, []*os.File{stdio[0], stdio[1], stdio[1]}, groupAttr(call.IDs)) // one pipe keeps the order of the output
	})
	if err != nil {
		return Finished{}, err
	}
	defer closeAll(c.stdout, c.stderr)
	read := make(chan Finished, 1)
	go func() {
		stdout := &pipeReader{pipe: c.stdout}
		output, _ := io.ReadAll(io.LimitReader(stdout, int64(outputMax))) // after an error, keep what was read
		more, _ := io.Copy(io.Discard, stdout)                            // a full pipe would block the program
		read <- Finished{Output: strings.ToValidUTF8(string(output), "\uFFFD"), Truncated: more > 0}
	}()
	if !async.Receive(ctx, c.exited) {
		err = context.Cause(ctx)
	}
	c.kill()
	<-c.exited
	state := c.release()
	_ = c.stdout.SetReadDeadline(time.Now().Add(drainGrace))
	f := <-read
	f.Status = state.ExitCode()
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		f.Status = 128 + int(status.Signal())
	}
	return f, err
}
