package notify

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/regent/regent/policy/audit/notice"
)

const retryMax = 10 * time.Second // the longest pause after a failed attempt

// courier takes messages to the receiver, and knows when to try again.
type courier struct {
	Options

	retryAt      time.Time
	quietUntil   time.Time // the receiver wants nothing before this time
	pause        time.Duration
	refusedSince map[string]time.Time // by the ID of the message

	mu       sync.Mutex      // the greetings read attempts while a receiver hangs
	attempts notice.Attempts // only for stored messages, of which all processes learn that they have arrived
}

func newCourier(o Options) *courier {
	return &courier{Options: o, refusedSince: map[string]time.Time{}}
}

func (c *courier) isReady() bool {
	now := time.Now()
	return !now.Before(c.retryAt) && !now.Before(c.quietUntil)
}

// noteFailure counts an attempt to send a stored message.
func (c *courier) noteFailure(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempts.Failed(err.Error(), time.Until(c.quietUntil), time.Now())
}

// noteProgress is called when any process has delivered a message.
func (c *courier) noteProgress() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempts = notice.Attempts{}
}

// refusal returns the error of a receiver that takes no messages, or "".
func (c *courier) refusal() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.attempts.Refusal()
}

// keepPause obeys a pause that the receiver has asked of another process. The cursor must be new.
// That attempt counts as one of this process, because the other one may have ended, and its refusal with it.
func (c *courier) keepPause(cursor notice.Cursor) {
	if cursor.PauseMS <= 0 {
		return
	}
	pause := min(time.Duration(cursor.PauseMS)*time.Millisecond, notice.PauseMax)
	c.quietUntil = time.Now().Add(pause)
	if c.refusal() == "" { // an own error says more
		c.noteFailure(retryAfter(pause))
	}
}

// release returns the cursor to write after send has failed with err.
func (c *courier) release(claim notice.Cursor, duplicate bool, err error) notice.Cursor {
	released := claim.Release(duplicate || errors.Is(err, errMayHaveArrived))
	released.PauseMS = max(time.Until(c.quietUntil), 0).Milliseconds()
	return released
}

// send tries once. If the receiver has not taken the message for long, but takes a stand-in, the message counts as sent.
// All attempts together take at most notice.SendMax, so that the claim lasts.
func (c *courier) send(ctx context.Context, m notice.Message, duplicate bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, notice.SendMax)
	defer cancel()
	c.refusedSince[m.ID] = cmp.Or(c.refusedSince[m.ID], time.Now())
	overdue := time.Since(c.refusedSince[m.ID]) > notice.RefusalMax
	first := ctx
	if overdue { // leave time for the stand-in
		first, cancel = context.WithTimeout(ctx, notice.SendMax/2)
		defer cancel()
	}
	if err = c.attempt(first, m, duplicate); err != nil && overdue || errors.Is(err, errBadEvent) {
		delete(c.refusedSince, m.ID) // if the stand-in fails too, the whole receiver is down
		if c.attempt(ctx, m.StandIn(), duplicate) == nil {
			_ = c.attempt(ctx, m, duplicate || errors.Is(err, errMayHaveArrived)) // the receiver may just have come back
			err = nil
		}
	}
	if err != nil {
		c.pause = min(max(2*c.pause, pollEvery), retryMax)
		c.retryAt = time.Now().Add(c.pause)
		return err
	}
	c.pause = 0
	clear(c.refusedSince)
	return nil
}

func (c *courier) attempt(ctx context.Context, m notice.Message, duplicate bool) error {
	if left := time.Until(c.quietUntil); left > 0 {
		return retryAfter(left)
	}
	n := m.Notice(c.Cluster, c.Host, time.Now(), duplicate)
	err := c.Receiver(ctx, n)
	if pause, ok := errors.AsType[retryAfter](err); ok {
		c.quietUntil = time.Now().Add(time.Duration(pause))
	}
	if err != nil {
		c.Logger.Warn("the receiver has not taken the message", "type", n.Type, "id", n.ID, "err", err)
	} else {
		c.Logger.Info("sent", "type", n.Type, "id", n.ID, "app", n.App, "node", n.Node, "possible_duplicate", duplicate)
	}
	return err
}
