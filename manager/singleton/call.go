package singleton

import (
	"context"
	"errors"

	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/manager/singleton/function"
	"github.com/regent/regent/policy/candidate"
)

// caller calls the function of Run, once in each tenure.
type caller struct {
	ctx    context.Context
	fn     func(context.Context, uint64) error
	result error // of the last call
}

func (c *caller) call(t *function.Tenure) candidate.Ended {
	c.result = t.Call(c.ctx, func(ctx context.Context) <-chan error { return c.start(ctx, uint64(t.Epoch)) })
	switch {
	case errors.Is(c.result, late.ErrStillRuns):
		return candidate.Ended{Outcome: candidate.Killed, Text: "was not called, because its last call has still not returned"}
	case c.result != nil && c.ctx.Err() == nil: // the text of the error may be secret
		return candidate.Ended{Outcome: candidate.Failed, Text: "has returned an error"}
	}
	return candidate.Ended{Outcome: candidate.Succeeded, Text: "has returned"}
}

func (c *caller) start(ctx context.Context, epoch uint64) <-chan error {
	result := make(chan error, 1)
	go func() {
		err := errors.New("the function has ended its goroutine")
		defer func() {
			if r := recover(); r != nil {
				panic(r) // other goroutines of the function may still work, so keep the lease until the process is gone
			}
			result <- err
		}()
		err = c.fn(ctx, epoch)
	}()
	return result
}
