package samehost

import (
	"context"
	"errors"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/spool"
)

// ErrDiskHangs means that a write to the data directory did not finish in time.
var ErrDiskHangs = errors.New("the disk of the data directory does not answer")

// Tidying runs the writes that only tidy up after an instance. The end of the instance must not wait for
// them: the node is killed if it can't confirm that end in time.
var Tidying spool.Queue

// AwaitDisk returns the result of write(), or ErrDiskHangs after the limit. The write then continues in
// the background. So a node whose disk hangs can still pass a crashed app on to another node.
func AwaitDisk(limit time.Duration, write func() error) error {
	return AwaitDiskOrUndo(context.Background(), limit, write, func() {})
}

// AwaitDiskOrUndo is like AwaitDisk, but also gives up when ctx ends. If it returns an error, undo() runs
// exactly once, after write() has returned. That may be much later.
func AwaitDiskOrUndo(ctx context.Context, limit time.Duration, write func() error, undo func()) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, ErrDiskHangs)
	defer cancel()
	result := make(chan error) // no buffer, so both sides agree on whether the result came in time
	go func() {
		err := write()
		if err != nil {
			undo()
		}
		if inTime := async.Send(ctx, result, err); !inTime && err == nil {
			undo()
		}
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
