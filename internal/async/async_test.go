package async

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestWaitsEndWithTheContext(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		silent := make(chan int)
		for name, wait := range map[string]func(context.Context) bool{
			"Receive":       func(ctx context.Context) bool { return Receive(ctx, silent) },
			"ReceiveWithin": func(ctx context.Context) bool { return ReceiveWithin(ctx, silent, time.Hour) },
			"Sleep":         func(ctx context.Context) bool { return Sleep(ctx, time.Hour) },
			"Send":          func(ctx context.Context) bool { return Send(ctx, silent, 1) },
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if begun := time.Now(); wait(ctx) || time.Since(begun) != time.Second {
				t.Errorf("%s has not returned false after one second", name)
			}
			cancel()
		}
	})
}

func TestOfferDropsWhatDoesNotFit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ch := make(chan int, 1)
		Offer(ch, 1)
		Offer(ch, 2)
		if got := <-ch; got != 1 || ReceiveWithin(t.Context(), ch, time.Second) {
			t.Errorf("the channel had %d, or a second value", got)
		}
		if !Send(t.Context(), ch, 3) || !ReceiveWithin(t.Context(), ch, time.Second) {
			t.Error("a value that fits has not arrived")
		}
	})
}

func TestStopWaitsForTheWork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ended := false
		stop := Start(t.Context(), func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
			ended = true
		})
		if stop(); !ended {
			t.Error("stop has returned before the work")
		}
		stop()
	})
}

func TestMapWorksAtOnceAndKeepsTheOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		begun, pauses := time.Now(), []time.Duration{3, 1, 2}
		got := Map(pauses, func(d time.Duration) time.Duration { time.Sleep(d); return time.Since(begun) })
		if !slices.Equal(got, pauses) {
			t.Errorf("the calls have ended after %v, expected %v", got, pauses)
		}
	})
}

func TestClosedDoesNotWait(t *testing.T) {
	ch := make(chan struct{})
	before := Closed(ch)
	if close(ch); before || !Closed(ch) {
		t.Errorf("Closed is %t before the close, and %t after it", before, Closed(ch))
	}
}

func TestAnIdleTimeoutCountsFromTheLastWork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, work := range []time.Duration{0, time.Hour} {
			begun := time.Now()
			ctx, cancel := WithIdleTimeout(t.Context(), time.Minute, func(context.Context) bool { return time.Since(begun) <= work })
			<-ctx.Done()
			if time.Since(begun) != work+time.Minute || context.Cause(ctx) != context.DeadlineExceeded {
				t.Errorf("with %v of work: %v after %v", work, context.Cause(ctx), time.Since(begun))
			}
			cancel()
		}
	})
}
