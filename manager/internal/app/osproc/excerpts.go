package osproc

import (
	"context"
	"errors"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
)

// Excerpts gets the output that explains a failure, as one line that is safe to print. No error and no reason may quote that
// output, because people see those without the right to read the app's log. It must not block. nil drops the output.
type Excerpts func(kind policy.ExcerptKind, text string)

func (e Excerpts) keep(kind policy.ExcerptKind, text string) {
	if e != nil {
		e(kind, text)
	}
}

// keepExit keeps the last lines of an instance. After a stop, those of an earlier failure stay, like its reason.
func (e Excerpts) keepExit(i *run.Instance, s run.Start, exit run.Result) {
	if needsLastLines(i, s) {
		e.keep(policy.ExcerptExit, exit.LastLines)
	}
}

// needsLastLines is false if the node has ordered the end of an instance that is no run of a job.
func needsLastLines(i *run.Instance, s run.Start) bool {
	cause := context.Cause(i.Ending())
	// Before the start is complete, a kill may mean that the start took too long.
	ordered := errors.Is(cause, run.ErrStopped) || errors.Is(cause, run.ErrFenced) && async.Closed(i.Started())
	return !ordered || !s.Due.IsZero()
}
