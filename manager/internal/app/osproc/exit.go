package osproc

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/policy/resource/project"
	"github.com/regent/regent/policy/resource/service"
	"github.com/regent/regent/policy/status"
)

// exitOf describes a command that has ended by itself. left says whether it has left processes
// behind, and isDaemon whether it stands in for a unit that should keep running.
func (c *child) exitOf(state *os.ProcessState, ran time.Duration, left, isDaemon bool) run.Result {
	e := run.Result{Started: true, Normal: state.Success(), Status: state.ExitCode(), Cause: status.ExitCause{Kind: status.ExitStatus}}
	how := fmt.Sprintf("with status %d", e.Status)
	if wait, ok := state.Sys().(syscall.WaitStatus); ok && wait.Signaled() {
		e.Cause.Kind = status.ExitSignal
		e.Status, how = 128+int(wait.Signal()), fmt.Sprintf("by signal %d (%v)", wait.Signal(), wait.Signal())
	}
	if compose.IsName(string(c.group.Unit)) { // the stand-in of a project says why it has ended
		if e.Cause.CrashLoop = project.IsCrashLoop(e.Status); project.IsUnhealthy(e.Status) {
			e.Cause.Kind = status.ExitUnhealthy
		}
	}
	if isDaemon && service.HasFinished(e.Status) {
		e.UnitFinished, e.Status, how = true, 1, "with status 0"
	}
	e.Reason = status.EndedAfter(ran) + " " + how + c.whyStandInEnded()
	switch {
	case c.limiter.OutOfMemory(): // Limits.explain adds the cause
	case e.Normal && left:
		e.Cause.Kind = status.ExitBackground
		e.Reason += ": it went to the background or left a child, so the node killed the rest of it. Make the program stay in the foreground, and wait for its children"
	case e.Normal && c.group.Cgroup == "" && ran < time.Second: // only a cgroup shows a daemon that has left its group
		e.Reason += ". If it went to the background, it may still run: end it, and make the program stay in the foreground"
	}
	return e
}

// lastOwnEnd takes the end of the child. That of a project comes late, or not at all if a container restarts alone.
func (c Command) lastOwnEnd(ofChild time.Time) time.Time {
	if c.Compose != "" {
		return compose.ReadReport(c.Unit).Exited
	}
	return ofChild
}

// wasSignaledToEnd reports whether another process, or the kernel, has ended a program.
func wasSignaledToEnd(r run.Result) bool {
	return r.Status == 128+int(syscall.SIGKILL) || r.Status == 128+int(syscall.SIGTERM)
}

// whyStandInEnded returns the end of a reason, or "". The child must have ended.
func (c *child) whyStandInEnded() string {
	if c.verdict == nil {
		return ""
	}
	select {
	case why := <-c.verdict:
		return strings.TrimSuffix(": "+status.OneLine(why), ": ")
	case <-time.After(drainMax): // a process that it has just forked may still have the socket
		return ""
	}
}

func (c Command) isDaemonUnit() bool {
	return c.Unit != "" && c.Compose == "" && (c.Kind == "" || c.Kind == service.Daemon)
}

// leftProcesses reports whether the command's first process has left other processes running.
func (c *child) leftProcesses() bool {
	if c.group.Cgroup != "" {
		return !c.group.Cgroup.Empty()
	}
	return c.groupAlive()
}

// Limits for an excerpt of the output, which people see as one line.
const (
	tailBytes      = 4 << 10
	lastLinesMax   = 5 // lines per stream
	lastLinesBytes = 320
	lastLineBytes  = lastLinesBytes/2 - 10
)

// tail keeps the end of one stream.
type tail struct {
	mu  sync.Mutex
	end []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end = append(t.end, p[max(0, len(p)-tailBytes):]...)
	t.end = slices.Delete(t.end, 0, max(0, len(t.end)-tailBytes))
	return len(p), nil
}

func (t *tail) of(pipe *os.File) io.Reader { return io.TeeReader(&pipeReader{pipe: pipe}, t) }

var escapeCode = lazy.Compile(`\x1b\[[0-9;]*[A-Za-z]`)

// plainLine makes a line short, and safe to print.
func plainLine(line string) string {
	line = strings.ToValidUTF8(escapeCode.ReplaceAllString(line, ""), "?")
	line = strings.Join(strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	if len(line) > lastLineBytes {
		line = strings.ToValidUTF8(line[:lastLineBytes], "") + "…"
	}
	return line
}

// lines returns as many last lines as fit into the given number of bytes. They are safe to print.
func (t *tail) lines(room int) (lines []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, line := range slices.Backward(strings.Split(string(t.end), "\n")) {
		line = plainLine(line)
		if room -= len(line); line != "" && room >= 0 && len(lines) < lastLinesMax {
			lines = slices.Insert(lines, 0, line)
		}
	}
	return lines
}

// lastLines returns the end of standard output, then of standard error. Each stream gets a share of the
// space.
func (c *child) lastLines() string {
	room := lastLinesBytes
	if len(c.outTail.lines(room)) > 0 && len(c.errTail.lines(room)) > 0 {
		room /= 2
	}
	return strings.Join(append(c.outTail.lines(room), c.errTail.lines(room)...), " | ")
}
