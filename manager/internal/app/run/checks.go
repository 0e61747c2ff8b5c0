package run

// This file finds out whether an instance is ready, and whether it hangs. The state machine limits
// the time until it is ready: see policy/machine/ready.go.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Probe makes one attempt of a check. It returns when ctx ends, or earlier. Other nodes show its error,
// so the error must not quote a URL, arguments or output: they may contain passwords.
type Probe func(ctx context.Context) error

// unhealthy is the reason for a stop after failed health checks.
type unhealthy struct {
	error
	since time.Time // the last moment at which the app is known to have worked
}

// Watch runs the checks from MarkStarted until the instance begins to end. Call it before MarkStarted.
func (i *Instance) Watch(c policy.Checks, ready, health Probe) {
	if !c.Ready.IsSet() && !c.Health.IsSet() {
		return
	}
	i.awaitsReady = c.Ready.IsSet()
	i.endChecks = async.Start(i.ending, func(ctx context.Context) {
		if !async.Receive(ctx, i.executed) {
			return
		}
		if c.Ready.IsSet() {
			atStart := c // a thaw changes c
			confirming := async.Go(func() { i.confirmReturns(ctx, atStart, ready) })
			defer func() { <-confirming }() // no probe may outlive EndChecks
		}
		if c.Ready.IsSet() && !i.awaitReady(ctx, c.Ready, ready) {
			return
		}
		if c.Health.IsSet() {
			i.whileAwake(ctx, func(ctx context.Context) {
				i.watchHealth(ctx, c, health)
				c.StartTimeout, c.Ready = c.StartLimit(), policy.Check{} // after a thaw, the app gets the time of a start again
			})
		}
	})
}

// EndChecks ends the checks. Call it as soon as the app has ended, so that no check mistakes the exit for
// a hang.
func (i *Instance) EndChecks() { i.endChecks() }

// Ready reports whether the start is complete, and the instance is not frozen and has not begun to end.
func (i *Instance) Ready() bool {
	return async.Closed(i.started) && !async.Closed(i.gone) && i.ending.Err() == nil && i.interrupted() == "" && i.Awake().Err() == nil
}

func (i *Instance) awaitReady(ctx context.Context, c policy.Check, probe Probe) bool {
	i.showCheck("not ready: no answer yet")
	if c.Notify {
		i.showCheck("not ready: the app has not sent READY=1")
	}
	for err := range attempts(ctx, c, probe, pause.Of(i.ending).Check) {
		if err == nil {
			i.showCheck("")
			close(i.started)
			return true
		}
		i.showCheck("not ready: " + err.Error())
	}
	return false
}

func (i *Instance) watchHealth(ctx context.Context, c policy.Checks, probe Probe) {
	health, began := policy.Health{}, time.Now()
	pauses := pause.Of(i.ending)
	paused := pauses.Total()
	for err := range attempts(ctx, c.Health, probe, pauses.Check) {
		total := pauses.Total()
		if !health.Passed { // pauses don't use up the time until the first check passes
			began = began.Add(total - paused)
		}
		paused = total
		if i.sitOut(ctx) { // the app gets the time of a start again, but no ready check runs
			health, began, c.StartTimeout, c.Ready = policy.Health{}, time.Now(), c.StartLimit(), policy.Check{}
			continue
		}
		if own := time.Duration(i.startTime.Load()); own > c.HealthGrace() {
			c.StartTimeout = own
		}
		var hangs bool
		health, hangs = c.CountHealth(health, i.excuse(err, c, health), time.Since(began))
		i.showHealth(health.Problem, err == nil)
		if hangs {
			i.end(unhealthy{errors.New(shortLine(health.Problem)), began.Add(health.WorkedAt)})
		}
	}
}

// MarkUnhealthy stops the instance as if its health checks had failed.
func (i *Instance) MarkUnhealthy(why string) { i.end(unhealthy{errors.New(why), time.Now()}) }

// Extend lets the start or the stop that is under way go on for at least d.
func (i *Instance) Extend(d time.Duration) {
	until := &i.startUntil
	if i.ending.Err() != nil {
		until = &i.stopUntil
	}
	i.prolong(until, d)
}

func (i *Instance) prolong(until *atomic.Int64, d time.Duration) {
	i.mu.Lock()
	until.Store(max(until.Load(), int64(time.Since(i.launched)+d)))
	i.mu.Unlock()
	async.Offer(i.extended, struct{}{})
}

// AllowStartTime says that the app's own settings give a start this much time. The start may go on for at least d, and so may
// the wait for the first health check that passes.
func (i *Instance) AllowStartTime(d time.Duration) {
	i.startTime.Store(int64(d))
	i.prolong(&i.startUntil, d)
}

// Extended tells of calls of Extend and AllowStartTime. StartExtension then says how long the start may take in all.
func (i *Instance) Extended() <-chan struct{} { return i.extended }

// StartExtension returns 0 if the app has not asked for more time.
func (i *Instance) StartExtension() time.Duration { return time.Duration(i.startUntil.Load()) }

// Attempts yields the result of one attempt after the other, until ctx ends.
func Attempts(ctx context.Context, c policy.Check, probe Probe) iter.Seq[error] {
	return attempts(ctx, c, probe, func(_ context.Context, attempt func() error) error { return attempt() })
}

// attempts lets try() make each attempt, perhaps more than once.
func attempts(ctx context.Context, c policy.Check, probe Probe, try func(context.Context, func() error) error) iter.Seq[error] {
	attempt := func() error {
		limited, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		return probe(limited)
	}
	return func(yield func(error) bool) {
		for ctx.Err() == nil {
			err := try(ctx, attempt)
			if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
				err = fmt.Errorf("no answer within the timeout (%v)", c.Timeout)
			}
			if ctx.Err() != nil || !yield(err) {
				return
			}
			async.Sleep(ctx, c.Interval)
		}
	}
}

// withChecks corrects the Result of an instance that never was ready, or was stopped because it hung.
func (i *Instance) withChecks(e Result) Result {
	i.EndChecks()
	if why, ok := errors.AsType[unhealthy](context.Cause(i.ending)); ok {
		e.Normal, e.Unhealthy, e.Reason = false, time.Since(why.since), why.Error()+"; "+e.Reason
		e.Cause.Kind = status.ExitUnhealthy
	}
	if e.Started && !async.Closed(i.started) {
		if !e.Normal {
			e.Status = cmp.Or(e.Status, -1)
		}
		e.NeverReady, e.Reason = true, "never ready: "+e.Reason
		e.Started, e.Normal, e.Err = false, false, errors.New(e.Reason)
	}
	return e
}

// Conditions delivers the instance's status text and check result whenever they change. A slow reader
// gets only the newest value.
func (i *Instance) Conditions() <-chan policy.Condition { return i.conditions }

// ShowStatus says what the instance waits for. Every role reads the text, so it must not come from the app.
func (i *Instance) ShowStatus(text string) {
	i.show(func(c *policy.Condition) { c.StatusText = shortLine(text) })
}

// ShowServices sets the states of the services of a Compose project.
func (i *Instance) ShowServices(text string) {
	i.show(func(c *policy.Condition) { c.Services = text })
}

// ShowAnnounce sets the result of the key "announce".
func (i *Instance) ShowAnnounce(state policy.AnnounceState, failure string) {
	i.show(func(c *policy.Condition) { c.Announce, c.AnnounceError = state, shortLine(failure) })
}

func (i *Instance) showCheck(text string) { i.showHealth(text, false) }

func (i *Instance) showHealth(text string, passed bool) {
	why := i.interrupted()
	i.show(func(c *policy.Condition) {
		c.Check, c.Interrupted, c.Healthy = shortLine(cmp.Or(why, text)), why != "", passed && why == ""
	})
}

func (i *Instance) show(change func(*policy.Condition)) {
	i.mu.Lock()
	defer i.mu.Unlock()
	before := i.condition
	if change(&i.condition); i.condition == before {
		return
	}
	select {
	case <-i.conditions: // drop the unread older condition
	default:
	}
	i.conditions <- i.condition
}

// shortLine makes a text from an app safe for heartbeats and terminals.
func shortLine(text string) string {
	const bytesMax = 200
	if len(text) > bytesMax {
		text = text[:bytesMax] + "…"
	}
	words := strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return !unicode.IsPrint(r) })
	return strings.Join(words, " ")
}
