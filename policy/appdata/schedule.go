package appdata

import (
	"errors"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// When does a standby copy? At each interval, and at once for a round, for a new holder, and when the app has ended.

// Source is what a standby knows about the data that it copies.
type Source struct {
	Holder node.Name    // empty: there is nothing to copy, because this node is the holder, or the holder is down
	Since  policy.Epoch // see Stamp
	Final  policy.Epoch
	Round  Round
	Every  time.Duration
	Unfit  bool // the app could not start on what this node has
	Trails bool // a worse standby has a newer copy. It would get the app after a loss, and a failback would restart it

	FailsAlone bool // see Steering. After a change, one copy may bring the repair of a file
}

const (
	// A copy fails for a moment if it meets a start, a move, or the repair of a stamp. So only a later failure counts.
	doubtFor   = 3 * time.Second
	doubtPause = 300 * time.Millisecond

	retryMin   = 5 * time.Second
	trailPause = time.Second

	// A failed last copy has cost a restart of the app, so a drain or a failback must not try it again and again.
	restMin = time.Minute
	restMax = time.Hour
)

// Schedule is the part of one standby. The zero value has made no attempt.
type Schedule struct {
	source Source // of the latest attempt
	began  time.Duration
	due    time.Duration // of the next attempt, if the source stays the same
	done   int64         // see CopyReport.Round. Only an attempt that has begun for a round can do it

	doubtEnds time.Duration // 0: the latest attempt has not failed
	failure   Failure
	cause     string
	outOfStep bool // see CopyReport

	rest, restEnds time.Duration
	failedRound    Round // the cause of the rest
}

// DueAt returns when the next attempt begins, or Never. An attempt without a holder has nothing to do, and succeeds.
func (s *Schedule) DueAt(next Source) time.Duration {
	switch {
	case next.Holder != s.source.Holder, next.Since != s.source.Since, next.Every != s.source.Every:
		return 0
	case next.Round.ID != 0 && next.Round != s.source.Round:
		return 0
	case next.Holder == "" && s.doubtEnds == 0:
		return Never
	case next.Final != 0 && next.Final != s.source.Final && next.Round.ID == 0 && s.failure == "":
		return 0
	case next.Trails && s.failure == "":
		return min(s.due, s.began+trailPause)
	case (next.Unfit || next.FailsAlone != s.source.FailsAlone) && s.failure == "":
		return min(s.due, s.began+retryMin)
	}
	return s.due
}

// IsOutdated reports whether the attempt that is under way should make room for a new one.
func (s *Schedule) IsOutdated(next Source) bool {
	hasMoved := next.Holder != s.source.Holder || next.Since > s.source.Since
	return next.Every == 0 || hasMoved || next.Round.Last && next.Round != s.source.Round
}

// Begin notes an attempt.
func (s *Schedule) Begin(now time.Duration, source Source) {
	if source.Holder != s.source.Holder {
		s.doubtEnds, s.failure, s.cause = 0, "", ""
	}
	if source.Since != s.source.Since { // the app has moved after all
		s.rest, s.restEnds = 0, 0
	}
	s.source, s.began, s.due = source, now, now+doubtPause // in case that the attempt is given up
}

// End notes the result of an attempt. The Failure names the error.
func (s *Schedule) End(now time.Duration, err error, f Failure) {
	if err == nil {
		s.succeeded(now)
	} else if !errors.Is(err, ErrOvertaken) {
		s.failed(now, f, err)
	}
}

func (s *Schedule) succeeded(now time.Duration) {
	s.doubtEnds, s.failure, s.cause = 0, "", ""
	s.done, s.due = s.source.Round.ID, s.began+s.source.Every
	switch {
	case !s.source.Round.Last:
	case now-s.began > stallMax: // the owner may have given up
		s.restEnds = now + restMax
	default:
		s.rest, s.restEnds = 0, 0
	}
}

func (s *Schedule) failed(now time.Duration, f Failure, err error) {
	if s.doubtEnds == 0 {
		s.doubtEnds = s.began + doubtFor
	}
	if round := s.source.Round; round.Last && round != s.failedRound { // another standby's failure may end the round before the doubt ends
		s.rest = min(max(2*s.rest, restMin), restMax)
		s.restEnds, s.failedRound = now+s.rest, round
	}
	if f == Failed && now < s.doubtEnds {
		s.due = now + doubtPause
		return
	}
	s.failure = f
	s.cause = Shorten(err.Error())
	s.outOfStep = errors.Is(err, ErrOutOfStep)
	s.done = s.source.Round.ID
	s.due = now + max(retryMin, min(s.source.Every, 4*(now-s.began)))
	if f == Packaged { // the time went into the wait, and the next look is cheap
		s.due = now + retryMin
	}
}

// Fill completes a report.
func (s *Schedule) Fill(now time.Duration, r CopyReport) CopyReport {
	r.Failure, r.Error = s.failure, s.cause
	r.OutOfStep = s.failure == Failed && s.outOfStep
	triesAgain := s.source.Round.Last && s.doubtEnds != 0 && s.failure == ""
	r.Round, r.Rests = s.done, now < s.restEnds && !triesAgain
	return r
}

// Backdate notes the age of an instant that was taken for another standby. So all standbys come to ask at the same time.
func (s *Schedule) Backdate(age time.Duration) { s.began -= min(age, s.source.Every) }
