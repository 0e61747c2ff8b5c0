// Package async has the patterns of goroutines and channels that many packages need.
package async

import (
	"context"
	"sync"
	"time"
)

// Receive takes a value from a channel, or waits until the channel is closed. It returns false if ctx ends first.
func Receive[T any](ctx context.Context, from <-chan T) bool {
	select {
	case <-from:
		return true
	case <-ctx.Done():
		return false
	}
}

// ReceiveWithin is like Receive, but also returns false after the duration d.
func ReceiveWithin[T any](ctx context.Context, from <-chan T, d time.Duration) bool {
	select {
	case <-from:
		return true
	case <-time.After(d):
	case <-ctx.Done():
	}
	return false
}

// Closed reports whether a channel is closed. Nobody may send on that channel.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Sleep waits for the duration d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return Receive(ctx, time.After(d)) }

var born = time.Now()

// UntilBeat returns the time until the next multiple of the period, counted from the start of the process.
func UntilBeat(period time.Duration) time.Duration { return period - time.Since(born)%period }

// Send puts a value into a channel. It returns false if ctx ends first.
func Send[T any](ctx context.Context, to chan<- T, value T) bool {
	select {
	case to <- value:
		return true
	case <-ctx.Done():
		return false
	}
}

// Offer puts a value into a channel. It drops the value if the channel is full.
func Offer[T any](to chan<- T, value T) {
	select {
	case to <- value:
	default:
	}
}

// These tell a program that saves CPU time when to save less.
var (
	Rush  = make(chan struct{}, 1) // a node of this process claims or stops an app
	Alert = make(chan struct{}, 1) // it has other work besides renewals and heartbeats, or a write fails or is slow
)

// Go calls work() in a goroutine. The result is closed when that goroutine ends.
func Go(work func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	return done
}

// Within returns the result of work(), or gives up after the limit, or when ctx ends. work() then goes on in the
// background, and its result is dropped. That suits a call which can't be interrupted, such as a read from a disk that hangs.
func Within[T any](ctx context.Context, limit time.Duration, work func() T) (none T, inTime bool) {
	var result T
	if !ReceiveWithin(ctx, Go(func() { result = work() }), limit) {
		return none, false
	}
	return result, true
}

// Start calls work() in a goroutine. stop() ends its context, and waits for it.
func Start(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := Go(func() { work(ctx) })
	return func() { cancel(); <-done }
}

// Each calls f() for all elements at once, and waits for the calls.
func Each[T any](all []T, f func(int, T)) {
	var calls sync.WaitGroup
	for i, element := range all {
		calls.Go(func() { f(i, element) })
	}
	calls.Wait()
}

// Map is like Each. It returns the results in the order of the elements.
func Map[T, R any](all []T, f func(T) R) []R {
	results := make([]R, len(all))
	Each(all, func(i int, element T) { results[i] = f(element) })
	return results
}
