// Package pause lets the processes of an instance stand still for a copy. It has nothing to do with the freeze for a lost
// lease, and opens none of its locks: see "Pausing" in docs/dev/protocol.md.
package pause

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
)

// Unlimited is the answer of Target.Max if no timer of others watches the app.
const Unlimited = time.Duration(math.MaxInt64)

// Target has the processes of one instance.
type Target interface {
	Processes() []int
	// Max returns the longest harmless pause, or why there can be none now.
	Max() (time.Duration, error)
	// Hold returns when no process runs, or when ctx ends. Another process ends the pause at the deadline of ctx.
	// The caller calls release once, unless there is an error. It reports whether no process could run until then.
	Hold(ctx context.Context) (release func() bool, _ error)
}

// Why an instance can't be paused. A pause would use up the time that the app has for its start or its stop.
var (
	ErrStarting = errors.New("it is starting")
	errStopping = errors.New("it is stopping")
	errBusy     = errors.New("a health check or another copy is under way")
)

// Control pauses one instance. Any goroutine may use it at any time.
type Control struct {
	ending context.Context
	turn   chan struct{} // holds a value during a pause, and during a check that no pause may disturb
	edges  atomic.Int64  // counts beginnings and ends, so it is odd during a pause
	total  atomic.Int64  // the duration of all pauses
	wanted atomic.Bool
	target atomic.Pointer[Target]

	resumed atomic.Pointer[time.Time]        // nil: there has been no pause
	ends    atomic.Pointer[func() time.Time] // see WatchEnds
	taken   atomic.Pointer[time.Time]        // the last of them that TakeEnd has returned

	pausesAtEnd atomic.Int64 // how many there had been then. A container may restart alone
}

type key struct{}

// With gives a Control to the context that ends with the first stop or kill of an instance.
func With(ending context.Context) context.Context {
	return context.WithValue(ending, key{}, &Control{ending: ending, turn: make(chan struct{}, 1)})
}

// Of returns the Control of Instance.Ending.
func Of(ending context.Context) *Control { return ending.Value(key{}).(*Control) }

// Want says that the instance may get pauses. Call it before its processes start.
func (c *Control) Want() { c.wanted.Store(true) }

// IsWanted reports whether Want was called.
func (c *Control) IsWanted() bool { return c.wanted.Load() }

// Attach allows pauses until detach is called. That returns when the last pause is over.
func (c *Control) Attach(t Target) (detach func()) {
	c.target.Store(&t)
	return sync.OnceFunc(func() {
		c.target.Store(new(Target(Refusal{errStopping})))
		c.turn <- struct{}{}
		<-c.turn
	})
}

func (c *Control) present() Target {
	if t := c.target.Load(); t != nil {
		return *t
	}
	return Refusal{ErrStarting}
}

// Processes returns those that a pause would stop.
func (c *Control) Processes() []int { return c.present().Processes() }

// PauseMax returns the longest pause that does no harm. The error completes "the app can't be paused: ".
func (c *Control) PauseMax() (time.Duration, error) {
	if c.ending.Err() != nil {
		return 0, errStopping
	}
	return c.present().Max()
}

// Pause returns when no process runs. They run again after the limit, or at a stop. resume reports whether they have stood
// still until its first call.
func (c *Control) Pause(limit time.Duration) (resume func() bool, _ error) {
	ctx, cancel := context.WithTimeout(c.ending, limit)
	if !async.Send(ctx, c.turn, struct{}{}) {
		cancel()
		return nil, c.unlessStopping(errBusy)
	}
	began := time.Now()
	c.edges.Add(1)
	leave := func() {
		cancel()
		c.total.Add(int64(time.Since(began)))
		c.resumed.Store(new(time.Now()))
		c.edges.Add(1)
		<-c.turn
	}
	release, err := c.hold(ctx)
	if err != nil {
		leave()
		return nil, c.unlessStopping(err)
	}
	resume = sync.OnceValue(func() bool {
		defer leave()
		inTime := ctx.Err() == nil
		return release() && inTime
	})
	context.AfterFunc(ctx, func() { resume() })
	return resume, nil
}

func (c *Control) hold(ctx context.Context) (release func() bool, _ error) {
	if _, err := c.PauseMax(); err != nil {
		return nil, err
	}
	return c.present().Hold(ctx)
}

func (c *Control) unlessStopping(err error) error {
	if c.ending.Err() != nil {
		return errStopping
	}
	return err
}

// Total returns how long all pauses that are over have taken.
func (c *Control) Total() time.Duration { return time.Duration(c.total.Load()) }

// WatchEnds says how to learn when the program, or one of its containers, has last ended by itself.
func (c *Control) WatchEnds(last func() time.Time) {
	c.taken.Store(new(time.Now()))
	c.ends.Store(&last)
}

// TakeEnd returns each such end once: how long after the last pause it has come, and how many pauses that run has had.
func (c *Control) TakeEnd() (sincePause time.Duration, pauses int, ok bool) {
	last := c.ends.Load()
	if last == nil {
		return 0, 0, false
	}
	at := (*last)()
	taken := c.taken.Load()
	if !at.After(*taken) || !c.taken.CompareAndSwap(taken, &at) {
		return 0, 0, false
	}
	sincePause = Unlimited
	if resumed := c.resumed.Load(); resumed != nil {
		sincePause = at.Sub(*resumed).Abs() // the program may end before the node has noted the thaw
	}
	all := c.edges.Load() / 2
	return sincePause, int(all - c.pausesAtEnd.Swap(all)), true
}

// Check repeats an attempt that has failed during a pause. No pause can begin during the second one, so a hang is found
// however frequent the pauses are.
func (c *Control) Check(ctx context.Context, attempt func() error) error {
	before := c.edges.Load()
	err := attempt()
	undisturbed := before%2 == 0 && c.edges.Load() == before
	if err == nil || undisturbed || !async.Send(ctx, c.turn, struct{}{}) {
		return err
	}
	defer func() { <-c.turn }()
	return attempt()
}

// Refusal is the Target of an instance that can't be paused.
type Refusal struct{ Why error }

func (Refusal) Processes() []int                            { return nil }
func (r Refusal) Max() (time.Duration, error)               { return 0, r.Why }
func (r Refusal) Hold(context.Context) (func() bool, error) { return nil, r.Why }

// NoProcesses is the Target of an instance that only holds resources. Its check may ask a paused member of its group.
type NoProcesses struct{}

func (NoProcesses) Processes() []int            { return nil }
func (NoProcesses) Max() (time.Duration, error) { return Unlimited, nil }
func (NoProcesses) Hold(context.Context) (func() bool, error) {
	return func() bool { return true }, nil
}
