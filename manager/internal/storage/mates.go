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
	musters   bool          // the attempt has fetched an instant, and has not ended
	hurried   bool          // the next attempt is due now
}

// result needs the lock. It has only what the schedule knows.
func (c *Copier) result() appdata.CopyReport {
	return c.schedule.Fill(c.node.now(), appdata.CopyReport{Every: policy.Duration(c.data.Every)})
}

// lastReport returns that of the last Look, or the zero value.
func (c *Copier) lastReport() appdata.Report {
	if last := c.lastLook.Load(); last != nil {
		return *last
	}
	return appdata.Report{}
}

// findMates returns the other members of the group with which this one commits.
func (a *attempt) findMates() (mates []*Copier) {
	for _, app := range a.data.Group {
		mate := a.node.Of(app)
		theirs := mate.lastReport()
		mate.mu.Lock()
		theirs.Copy = mate.result()
		mate.mu.Unlock()
		if app != a.app && appdata.IsMate(a.lastReport(), theirs) {
			mates = append(mates, mate)
		}
	}
	return mates
}

// asMate needs the lock. It describes this member for an attempt of another one.
func (c *Copier) asMate(began time.Duration) appdata.Mate {
	hasEnded := c.instants.withoutAt > began
	return appdata.Mate{
		Aim: c.instants.aim, Has: c.instants.has,
		Without: hasEnded && !c.instants.isBlurred,
		Blurred: hasEnded && c.instants.isBlurred,
		Fails:   c.result().FailsItself() && !c.instants.musters,
	}
}

// checkMates ends an attempt before it costs the app a pause. When the failing mate has fetched an instant again, it hurries this member.
func (a *attempt) checkMates() error {
	a.mu.Lock()
	own := a.result()
	a.mu.Unlock()
	for _, mate := range a.mates {
		mate.mu.Lock()
		theirs := mate.asMate(a.began)
		mate.mu.Unlock()
		if theirs.HoldsBack(own, a.source.Round) {
			return fmt.Errorf("%w, and the copy of %s fails", appdata.ErrOutOfStep, mate.app)
		}
	}
	return nil
}

// mateKeepsInstant reports whether another member would refuse a blurred copy. Its instant is of use only with that of this member.
func (a *attempt) mateKeepsInstant() bool {
	return slices.ContainsFunc(a.mates, func(mate *Copier) bool {
		mate.mu.Lock()
		defer mate.mu.Unlock()
		return mate.caution().KeepsInstant(mate.lastReport().Copy, a.source.Round)
	})
}

// aimAt notes the instant that the attempt fetches. Unless its copies fail, the mates fetch it too.
func (a *attempt) aimAt(at policy.Time) {
	a.mu.Lock()
	a.instants.aim = at
	fails := a.result().Failure != ""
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
	a.instants.musters = true
	a.mu.Unlock()
	var hurriedAt time.Time
	for activeAt := time.Now(); ; {
		var mates []appdata.Mate
		for _, mate := range a.mates {
			mate.mu.Lock()
			mates = append(mates, mate.asMate(a.began))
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
