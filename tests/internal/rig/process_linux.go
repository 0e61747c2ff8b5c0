package rig

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/leftover"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// Process is a running or ended program.
type Process struct {
	Cmd  *exec.Cmd
	PID  int
	Done chan struct{} // closed when the process has ended

	t           testing.TB
	out, errOut *os.File
}

// Result says how a program has ended. The code is -1 after a signal.
type Result struct {
	Code        int
	Out, ErrOut string
}

// forks returns the channel of the one OS thread that starts all processes. The kernel sends a child
// its Pdeathsig as soon as the thread that started it ends, and this thread never ends.
var forks = sync.OnceValue(func() chan<- func() {
	calls := make(chan func())
	go func() {
		runtime.LockOSThread()
		for call := range calls {
			call()
		}
	}()
	return calls
})

// Spawn starts a process that dies with the test's process. Unless cmd says otherwise, it gets a
// process group of its own. The caller must wait for it. Most tests need [Start].
func Spawn(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	started := make(chan error)
	forks() <- func() { started <- cmd.Start() }
	return <-started
}

// Start starts a process in the background, and records the output that cmd does not send elsewhere.
// The end of the test kills the process, and prints its output if the test has failed.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	leftover.RemoveAfter(t)
	p := start(t, cmd)
	t.Cleanup(func() {
		leftover.Kill(t, cmd.Process, cmd.Dir)
		if <-p.Done; t.Failed() {
			t.Logf("log of %s (pid %d):\n%s%s", p, p.PID, tail(p.Stdout(), 20), tail(p.Stderr(), 100))
		}
		p.close()
	})
	return p
}

// Run runs a program to its end.
func Run(t testing.TB, cmd *exec.Cmd) Result {
	t.Helper()
	p := start(t, cmd)
	defer p.close()
	defer p.Kill()
	return p.Result()
}

func start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := &Process{Cmd: cmd, Done: make(chan struct{}), t: t, out: recording(t), errOut: recording(t)}
	cmd.Stdout, cmd.Stderr = cmp.Or[io.Writer](cmd.Stdout, p.out), cmp.Or[io.Writer](cmd.Stderr, p.errOut)
	Check(t, Spawn(cmd))
	p.PID = cmd.Process.Pid
	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(p.Done)
	}()
	return p
}

// recording returns a file without a name. Unlike with a pipe, the end of a node is seen at once,
// even while its warden still has the output open.
func recording(t testing.TB) *os.File {
	t.Helper()
	made, err := os.CreateTemp("", "regent-output-")
	Check(t, err)
	f, err := os.OpenFile(made.Name(), os.O_RDWR|os.O_APPEND, 0)
	Check(t, err, made.Close(), os.Remove(made.Name()))
	return f
}

// close looks for a crash in the output. The process has ended.
func (p *Process) close() {
	p.t.Helper()
	promise.CheckOutput(p.t, p.String(), p.Stdout()+p.Stderr())
	switch elsewhere := p.Cmd.Stderr.(type) {
	case fmt.Stringer:
		promise.CheckOutput(p.t, p.String(), elsewhere.String())
	case *os.File:
		if info, err := os.Lstat(elsewhere.Name()); err == nil && info.Mode().IsRegular() {
			text, _ := os.ReadFile(elsewhere.Name())
			promise.CheckOutput(p.t, p.String(), string(text))
		}
	}
	_, _ = p.out.Close(), p.errOut.Close()
}

func recorded(f *os.File) string {
	text, _ := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	return string(text)
}

// tail returns the last n lines. Debug lines count only at the very end, because they would hide all others.
func tail(text string, n int) string {
	lines := slices.Collect(strings.Lines(text))
	end := max(0, len(lines)-n/5)
	lines = append(slices.DeleteFunc(lines[:end:end], func(line string) bool { return strings.Contains(line, "level=DEBUG") }), lines[end:]...)
	text = strings.Join(lines[max(0, len(lines)-n):], "")
	return text[max(0, len(text)-1000*n):]
}

// String returns the command line.
func (p *Process) String() string { return strings.Join(p.Cmd.Args, " ") }

// Stdout returns the standard output so far.
func (p *Process) Stdout() string { return recorded(p.out) }

// Stderr returns the standard error so far.
func (p *Process) Stderr() string { return recorded(p.errOut) }

// Ended reports whether the process has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.Done:
		return true
	default:
		return false
	}
}

// Wait waits for the end of the process, and returns its exit code.
func (p *Process) Wait() int {
	p.t.Helper()
	select {
	case <-p.Done:
	case <-time.After(wait.Patience):
		p.t.Fatalf("not within %v: the end of %s\n%s", wait.Patience, p, tail(p.Stderr(), 20))
	}
	return p.Cmd.ProcessState.ExitCode()
}

// Result waits for the end of the process.
func (p *Process) Result() Result {
	p.t.Helper()
	return Result{p.Wait(), p.Stdout(), p.Stderr()}
}

// Exits waits for the end of the process, and checks its exit code.
func (p *Process) Exits(code int) {
	p.t.Helper()
	if got := p.Wait(); got != code {
		p.t.Errorf("%s has ended with %d, want %d:\n%s", p, got, code, tail(p.Stderr(), 20))
	}
}

// Signal sends a signal. The process must still run.
func (p *Process) Signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.Cmd.Process.Signal(s); err != nil {
		p.t.Fatalf("%v to %s: %v", s, p, err)
	}
}

// Kill sends SIGKILL and waits for the end.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill() // fails if the process has ended before
	<-p.Done
}

// Terminate sends SIGTERM and returns the exit code.
func (p *Process) Terminate() int {
	p.t.Helper()
	_ = p.Cmd.Process.Signal(syscall.SIGTERM) // fails if the process has ended before
	return p.Wait()
}

// Says waits for a line on standard error that has all the words.
func (p *Process) Says(words ...string) {
	p.t.Helper()
	wait.For(p.t, p.String()+" says: "+strings.Join(words, " … "), func() bool {
		return slices.ContainsFunc(strings.Split(p.Stderr(), "\n"), func(line string) bool {
			return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) })
		})
	})
}
