package foreground

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// The warden runs the health check, because it kills and reaps all its descendants. So no check outlives the command.

// watchHealth returns why the command hangs, or "" when ctx ends.
func watchHealth(ctx context.Context, c policy.Checks, probe run.Probe) string {
	warnings := make(chan string, 8) // a full pipe of the log may be the reason why the command hangs
	printed := async.Go(func() {
		for text := range warnings {
			fmt.Fprintln(os.Stderr, "regent:", text)
		}
	})
	defer func() {
		close(warnings)
		async.ReceiveWithin(ctx, printed, 100*time.Millisecond) // only the warning has the check's output, and the warden ends soon
	}()
	health, began := policy.Health{}, time.Now()
	for err := range run.Attempts(ctx, c.Health, probe) {
		next, hangs := c.CountHealth(health, err, time.Since(began))
		problem := fmt.Sprintf("%.200s", status.OneLine(next.Problem))
		warning := problem
		if failed, ok := errors.AsType[failedCheck](err); ok {
			warning += ": " + status.OneLine(failed.output)
		}
		if next.Problem != health.Problem && (next.Failures > 0 || errors.Is(err, policy.ErrNotChecked)) {
			async.Offer(warnings, warning)
		}
		if health = next; hangs {
			return problem
		}
	}
	return ""
}

// failedCheck keeps the output apart, because the error goes into the record, which every role can read.
type failedCheck struct {
	error
	output string
}

// execCheck is a check that is a command. Only the warden's loop starts, kills and reaps its processes.
type execCheck struct {
	args, env []string
	inLoop    chan<- func()
	busy      chan struct{} // holds a value until the last attempt's process is reaped

	pid    int // 0: no attempt runs
	result chan<- error
}

// probe implements run.Probe. A killed attempt needs a moment to end, so the next one waits for it, within its own timeout.
func (e *execCheck) probe(ctx context.Context) error {
	if !async.Send(ctx, e.busy, struct{}{}) {
		return ctx.Err()
	}
	output, input, err := os.Pipe()
	if err != nil {
		<-e.busy
		return fmt.Errorf("%w: %w", policy.ErrNotChecked, err)
	}
	defer func() { _ = output.Close() }()
	result, head := make(chan error, 1), make(chan string, 1)
	go func() {
		text, _ := io.ReadAll(io.LimitReader(output, 200))
		head <- strings.TrimSpace(strings.ToValidUTF8(string(text), ""))
		_, _ = io.Copy(io.Discard, output)
	}()
	e.inLoop <- func() { e.start(input, result) }
	select {
	case <-ctx.Done():
		e.inLoop <- e.kill
		return ctx.Err()
	case err = <-result:
	}
	_ = output.SetReadDeadline(time.Now().Add(time.Second)) // a daemon may keep the pipe open
	if text := <-head; err != nil && text != "" {
		return failedCheck{err, text}
	}
	return err
}

func (e *execCheck) start(output *os.File, result chan<- error) {
	defer func() { _ = output.Close() }()
	null, err := os.Open(os.DevNull)
	if err == nil {
		defer func() { _ = null.Close() }()
		env := append([]string{fmt.Sprint(samehost.ParentVariable, "=", os.Getpid())}, e.env...)
		attr := &syscall.ProcAttr{Env: env, Files: []uintptr{null.Fd(), output.Fd(), output.Fd()}, Sys: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}}
		samehost.Unprotected(func() { e.pid, err = syscall.ForkExec("/proc/self/exe", append([]string{checkName}, e.args...), attr) })
	}
	if e.result = result; err != nil {
		<-e.busy
		result <- fmt.Errorf("%w: %w", policy.ErrNotChecked, err)
	}
}

const checkName = "regent-run-check"

// becomeCheck replaces this process by a check. The warden does not start the check's program itself: on a slow
// disk that would block its loop, and the child would keep the tripwires open.
func becomeCheck(args []string) {
	_ = os.Unsetenv(samehost.ParentVariable)
	err := syscall.Exec(args[0], args, os.Environ())
	fmt.Fprintf(os.Stderr, "can't start %s: %v\n", args[0], err)
	os.Exit(ExitCode(err))
}

func (e *execCheck) kill() {
	if e.pid != 0 {
		samehost.KillTrees([]int{e.pid})
	}
}

// ended takes the status of the check's first process.
func (e *execCheck) ended(s unix.WaitStatus) {
	_ = unix.Kill(-e.pid, unix.SIGKILL)
	<-e.busy
	switch e.pid = 0; {
	case s.Signaled():
		e.result <- errors.New("ended by " + unix.SignalName(s.Signal()))
	case s.ExitStatus() != 0:
		e.result <- fmt.Errorf("exit code %d", s.ExitStatus())
	default:
		e.result <- nil
	}
}

// startHealth starts the check, if there is one. A command that fails it is stopped.
func (w *warden) startHealth() {
	ctx, cancel := context.WithCancel(context.Background())
	if w.endHealth = cancel; !w.Checks.Health.IsSet() {
		return
	}
	probe := run.HealthProbe(w.Checks.Health)
	if args := w.Checks.Health.Exec; len(args) > 0 {
		w.check = execCheck{args: args, env: w.environment(), inLoop: w.calls, busy: make(chan struct{}, 1)}
		probe = w.check.probe
	}
	go func() {
		why := watchHealth(ctx, w.Checks, probe)
		w.calls <- func() {
			if ctx.Err() == nil && !w.warned {
				w.hung = why
				w.terminate()
			}
		}
	}()
}
