package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"time"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager/run/osproc"
)

// FunctionExec is a function that every node has. It runs a command of the operating system (OTP:
// os:cmd/1). The node's configuration must say allow_exec: true.
const FunctionExec = "exec"

// ExecRequest is the argument of FunctionExec. A list of words, or one word, also works: it becomes
// the Command.
type ExecRequest struct {
	Command   []string `json:"command"`    // program and arguments; no shell is used
	TimeoutMS int64    `json:"timeout_ms"` // 0: one minute; at most one hour
}

// ExecResult is the result of FunctionExec.
type ExecResult = osproc.Finished

// Limits of commands.
const (
	execTimeout    = time.Minute
	execTimeoutMax = time.Hour
	execOutputMax  = 128 << 10 // bytes; JSON may need six times as many, which still fit into one NATS message
	execAtOnce     = 8         // commands that may run on one node at the same time
	execWordsMax   = 128 << 10 // bytes; the longest argument that Linux accepts
)

// Errors of FunctionExec. The caller gets them as text.
var (
	ErrExecNotAllowed = errors.New("commands are not allowed on this node: its configuration does not say allow_exec: true")
	ErrExecBusy       = fmt.Errorf("%d commands run already", execAtOnce)
	ErrExecTimeout    = errors.New("the command had not ended in time, and was killed")
)

func execFunc(allowed bool, log *slog.Logger) proc.Func {
	slots := make(chan struct{}, execAtOnce)
	return proc.Function(func(ctx context.Context, _ *proc.Self, r ExecRequest) (ExecResult, error) {
		if !allowed {
			return ExecResult{}, ErrExecNotAllowed
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			return ExecResult{}, ErrExecBusy
		}
		return r.run(ctx, log)
	})
}

func (r ExecRequest) run(ctx context.Context, log *slog.Logger) (ExecResult, error) {
	if err := r.check(); err != nil {
		return ExecResult{}, err
	}
	timeout := cmp.Or(time.Duration(r.TimeoutMS)*time.Millisecond, execTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrExecTimeout)
	defer cancel()
	log.Info("command for another node", "program", r.Command[0]) // its arguments may be secret
	result, err := osproc.Once(ctx, r.Command, execOutputMax)
	if errors.Is(err, fs.ErrNotExist) && len(r.Command) == 1 && strings.ContainsAny(r.Command[0], " \t") {
		err = fmt.Errorf("%w; no shell reads it: give each argument as a separate word, or use sh -c", err)
	}
	return result, err
}

func (r ExecRequest) check() error {
	switch text, most := strings.Join(r.Command, ""), execTimeoutMax.Milliseconds(); {
	case strings.ContainsRune(text, 0):
		return errors.New("a word of the command has a NUL in it")
	case len(text) > execWordsMax:
		return fmt.Errorf("the command has %d bytes, at most %d are allowed", len(text), execWordsMax)
	case r.TimeoutMS < 0 || r.TimeoutMS > most:
		return fmt.Errorf("timeout_ms is %d, expected 1 to %d, or 0 for %d", r.TimeoutMS, most, execTimeout.Milliseconds())
	case text == "":
		return osproc.ErrNoCommand
	}
	return nil
}

// UnmarshalJSON also accepts a list of words or one word, as "regent rpc" sends them. A word such
// as 5 arrives as a JSON number, and becomes text again.
func (r *ExecRequest) UnmarshalJSON(b []byte) error {
	var words []json.RawMessage
	switch {
	case json.Unmarshal(b, &words) == nil:
	case len(b) > 0 && b[0] == '{':
		type plain ExecRequest
		return json.Unmarshal(b, (*plain)(r))
	default:
		words = []json.RawMessage{b}
	}
	for _, w := range words {
		var s string
		if json.Unmarshal(w, &s) != nil {
			s = string(w)
		}
		r.Command = append(r.Command, s)
	}
	return nil
}
