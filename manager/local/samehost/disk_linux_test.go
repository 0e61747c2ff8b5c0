package samehost

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestHangingWriteBlocksNeitherStartNorEnd(t *testing.T) {
	t.Parallel()
	g, err := CreateGroups(t.TempDir(), "run")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = g.Close() }()
	g.mu.Lock() // as during a write that hangs
	defer g.mu.Unlock()
	group := Group{PGID: 4242, StartTime: 1, App: "web"}
	if err := g.Add(group); !errors.Is(err, ErrDiskHangs) {
		t.Errorf("Add: %v", err)
	}
	g.Remove(group)
}

func TestWriteIsUndoneUnlessItSucceedsInTime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		takes, endsAfter time.Duration
		result, want     error
		undone           int32
	}{
		{0, time.Hour, nil, nil, 0},
		{0, time.Hour, io.EOF, io.EOF, 1},
		{time.Minute, time.Hour, nil, ErrDiskHangs, 1},
		{time.Minute, time.Hour, io.EOF, ErrDiskHangs, 1},
		{time.Minute, time.Millisecond, nil, context.DeadlineExceeded, 1},
	} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.endsAfter)
			defer cancel()
			var undone atomic.Int32
			err := AwaitDiskOrUndo(ctx, time.Second, func() error { time.Sleep(c.takes); return c.result }, func() { undone.Add(1) })
			if c.takes > 0 && undone.Load() > 0 {
				t.Errorf("%+v: undone during the write", c)
			}
			time.Sleep(time.Hour)
			if !errors.Is(err, c.want) || undone.Load() != c.undone {
				t.Errorf("%+v: %v, undone %d times", c, err, undone.Load())
			}
		})
	}
}
