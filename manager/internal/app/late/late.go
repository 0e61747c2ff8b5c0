// Package late (not for users) has the one rule for the functions of a Go program: a function that has not returned when
// its time is over ends the program, because nothing can stop a goroutine. The program may choose another outcome.
package late

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
)

// LogMax is how long the end of the program waits for its logger, which may block. A lease reserves more for a kill.
const LogMax = 50 * time.Millisecond

// The results of a function that the program has outlived.
var (
	ErrGivenUp   = errors.New("the function has not returned in time, and OnLate was called")
	ErrStillRuns = errors.New("an earlier call of the function has still not returned")
)

// Rule applies the rule to the functions of one program. Its methods may be called from any goroutine.
type Rule struct {
	Log     *slog.Logger
	Instead func(name string) // is called in place of the end of the program; may be nil

	mu    sync.Mutex
	calls map[string]*call // those that have not returned
}

type call struct {
	isLate  bool
	givenUp chan struct{}
}

// EndsProgram reports whether a late function ends the program. If not, the kernel must not end it either.
func (r *Rule) EndsProgram() bool { return r.Instead == nil }

// Call calls start(), which starts the function in a goroutine, and waits for the function's result.
// It stops waiting when Instead has returned. The function is then not called again until it has returned.
func (r *Rule) Call(name string, start func() <-chan error) error { return r.Start(name, start)() }

// Start is the first half of Call. From then on, Enforce knows the call.
func (r *Rule) Start(name string, start func() <-chan error) (await func() error) {
	c, isNew := r.begin(name)
	if !isNew {
		return func() error { return ErrStillRuns }
	}
	result := start()
	return func() error { return r.await(name, c, result) }
}

func (r *Rule) await(name string, c *call, result <-chan error) error {
	select {
	case err := <-result:
		r.forget(name)
		return err
	case <-c.givenUp:
		go func() {
			<-result
			r.forget(name)
		}()
		return ErrGivenUp
	}
}

// StillRuns reports whether a call of the function has not returned.
func (r *Rule) StillRuns(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.calls[name] != nil
}

func (r *Rule) begin(name string) (_ *call, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.calls[name] != nil {
		return nil, false
	}
	if r.calls == nil {
		r.calls = map[string]*call{}
	}
	r.calls[name] = &call{givenUp: make(chan struct{})}
	return r.calls[name], true
}

func (r *Rule) forget(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.calls, name)
}

// Enforce is called when the time of a function is over. why is a sentence for the log.
// It ends the program, or calls Instead in a new goroutine, once for each call that has not returned.
func (r *Rule) Enforce(name, why string) {
	if r.EndsProgram() {
		r.tell(slog.LevelError, "regent ends this program: "+why, "hint", hint)
		os.Exit(1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.calls[name]
	if c == nil || c.isLate {
		return
	}
	c.isLate = true
	go func() {
		defer close(c.givenUp)
		r.tell(slog.LevelWarn, "regent calls OnLate, and another instance may run beside this one: "+why)
		r.Instead(name)
	}()
}

func (r *Rule) tell(level slog.Level, text string, args ...any) {
	logged := async.Go(func() { r.Log.Log(context.Background(), level, text, args...) })
	async.ReceiveWithin(context.Background(), logged, LogMax)
}

const hint = "let the function return when its context ends, or give it more time. To keep the program running, set OnLate"
