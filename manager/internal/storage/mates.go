package storage

// How do the members of a group commit the same instant on a standby? Each makes its own attempt, and waits for the others.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

const (
	musterEvery = 5 * time.Millisecond
	hurryEvery  = time.Second
	// idleMateMax is how long a member waits for a mate that makes no attempt.
	idleMateMax = 15 * time.Second
)

// instants is how far a member has got. The Copier's lock guards it.
type instants struct {
	aim, has  policy.Time
	withoutAt time.Duration // when a copy last ended without one
	isBlurred bool          // that copy would have needed one
	hurried   bool          // the next attempt is due now
}

func (c *Copier) fails() bool {
	return c.schedule.Fill(c.node.now(), appdata.CopyReport{}).Failure != ""
}

// workingMates leaves out those whose copies fail.
func (a *attempt) workingMates() (mates []*Copier) {
	for _, app := range a.data.Group {
		mate := a.node.Of(app)
		mate.mu.Lock()
		if app != a.app && mate.data.Every > 0 && !mate.fails() {
			mates = append(mates, mate)
		}
		mate.mu.Unlock()
	}
	return mates
}

// aimAt notes the instant that the attempt fetches. Unless its copies fail, the mates fetch it too.
func (a *attempt) aimAt(at policy.Time) {
	a.mu.Lock()
	a.instants.aim = at
	fails := a.fails()
	a.mu.Unlock()
	if !fails {
		a.hurryMates(at)
	}
}

func (a *attempt) hurryMates(at policy.Time) {
	for _, mate := range a.mates {
		mate.mu.Lock()
		if mate.attempt == nil && mate.instants.has != at && mate.instants.withoutAt < a.began {
			mate.instants.hurried = true
			mate.wake()
		}
		mate.mu.Unlock()
	}
}

// awaitMates returns Commit, Blur or FetchAgain for an instant that the attempt has fetched.
func (a *attempt) awaitMates(ctx context.Context, at policy.Time) (appdata.Muster, error) {
	a.mu.Lock()
	a.instants.has = at
	a.mu.Unlock()
	var hurriedAt time.Time
	for activeAt := time.Now(); ; {
		var mates []appdata.Mate
		for _, mate := range a.mates {
			mate.mu.Lock()
			theirs := mate.instants
			hasEnded := theirs.withoutAt > a.began
			mates = append(mates, appdata.Mate{
				Aim: theirs.aim, Has: theirs.has, Without: hasEnded && !theirs.isBlurred, Blurred: hasEnded && theirs.isBlurred, Fails: mate.fails(),
			})
			if mate.attempt != nil && mate.attempt.source.Holder != "" && mate.instants.has != at {
				activeAt = time.Now()
			}
			mate.mu.Unlock()
		}
		muster := appdata.MusterFor(at, mates)
		if muster == appdata.GiveUp || muster == appdata.AwaitMates && time.Since(activeAt) > idleMateMax {
			lacking := slices.IndexFunc(mates, func(m appdata.Mate) bool { return appdata.MusterFor(at, []appdata.Mate{m}) == muster })
			return muster, fmt.Errorf("%w, and the copy of %s is late or fails", appdata.ErrOutOfStep, a.mates[lacking].app)
		}
		if muster != appdata.AwaitMates {
			return muster, nil
		}
		if time.Since(hurriedAt) > hurryEvery {
			hurriedAt = time.Now()
			a.hurryMates(at)
		}
		if !async.Sleep(ctx, musterEvery) {
			return muster, ctx.Err()
		}
	}
}

// dropInstant keeps a mate from committing an instant that this member has given up.
func (a *attempt) dropInstant() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.instants.has = 0
}

// blurOfMates returns why the group has no common instant.
func (a *attempt) blurOfMates() string {
	blur := ""
	for _, mate := range a.mates {
		mate.mu.Lock()
		blur = cmp.Or(blur, mate.blur)
		mate.mu.Unlock()
	}
	return cmp.Or(blur, "another member of the group has got no instant")
}
