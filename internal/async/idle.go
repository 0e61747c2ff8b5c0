package async

import (
	"context"
	"time"
)

// WithIdleTimeout is like context.WithTimeout, but the time begins anew whenever isBusy() returns true.
func WithIdleTimeout(parent context.Context, limit time.Duration, isBusy func(context.Context) bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(limit, func() { cancel(context.DeadlineExceeded) })
	go func() {
		defer timer.Stop()
		for Receive(ctx, time.After(limit/4)) {
			if isBusy(ctx) {
				timer.Reset(limit)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
