package fitness

import (
	"errors"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

const t0 = clock.Instant(time.Hour)

func noJitter(d time.Duration) time.Duration { return d }

func failed(kind Kind, times int) *State {
	s := &State{}
	for range times {
		s.Fail(t0, Failure{App: "web", Kind: kind, Why: "boom"}, noJitter)
	}
	return s
}

// The app has failed twice, so its pause is 20 s, and the next would be 40 s.
func TestWhatFollowsAFailure(t *testing.T) {
	for _, c := range []struct {
		name        string
		kind        Kind
		then        func(*State)
		failed      bool
		pause, next float64 // seconds
	}{
		{"nothing", FailedStart, func(*State) {}, true, 20, 40},
		{"a command", FailedStart, func(s *State) { s.Commanded() }, false, 20, 40},
		{"a command that is given up", FailedStart, func(s *State) { s.Commanded(); s.CommandGivenUp("boom") }, true, 20, 40},
		{"a retry", CrashLoop, func(s *State) { s.Retrying() }, false, 20, 40},
		{"another role", CrashLoop, (*State).RoleChanged, false, 20, 40},
		{"a local stop after a failed start", FailedStart, (*State).StoppedLocally, true, 20, 40},
		{"a local stop after a timeout", FailedStart, func(s *State) { s.StartTimedOut(); s.StoppedLocally() }, false, 20, 40},
		{"a reset", CrashLoop, (*State).Reset, false, 0, 10},
		{"a reload", CrashLoop, func(s *State) { s.Reloaded("web") }, false, 0, 10},
		{"a reload of another member", CrashLoop, func(s *State) { s.Reloaded("db") }, true, 20, 40},
		{"a start elsewhere", FailedStart, func(s *State) { s.StartedElsewhere(t0) }, true, 10, 10},
		{"a start elsewhere after a crash loop", CrashLoop, func(s *State) { s.StartedElsewhere(t0) }, true, 20, 40},
		{"a healthy time", CrashLoop, func(s *State) { s.RanWell(t0) }, true, 0, 10},
		{"a failover timeout", FailedStart, func(s *State) { s.Postpone(5 * time.Second) }, true, 25, 40},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := failed(c.kind, 2)
			pause := func() float64 { return max(s.RetryAt().Sub(t0), 0).Seconds() }
			if c.then(s); s.Failed() != c.failed || pause() != c.pause {
				t.Errorf("failed %t for %v s, want %t for %v s", s.Failed(), pause(), c.failed, c.pause)
			}
			s.OfferRetry()
			if s.Fail(t0, Failure{Why: "again"}, noJitter); pause() != c.next || s.OffersRetry() {
				t.Errorf("the next pause is %v s, want %v s; offers a retry: %t", pause(), c.next, s.OffersRetry())
			}
		})
	}
}

func TestPauseHasALimitAndIsForgotten(t *testing.T) {
	for quiet, want := range map[time.Duration]time.Duration{pauseMax: pauseMax, pauseMax + 1: FirstPause} {
		s := failed(FailedStart, 100)
		now := s.RetryAt().Add(quiet)
		if s.Fail(now, Failure{Why: "again"}, noJitter); s.RetryAt().Sub(now) != want {
			t.Errorf("after %v: a pause of %v, want %v", quiet, s.RetryAt().Sub(now), want)
		}
	}
}

func TestWhichLookCuresAFailure(t *testing.T) {
	fine, broken, early := Look{Began: t0}, Look{Began: t0, Why: "no link"}, Look{Began: t0 - 1}
	for _, c := range []struct {
		name   string
		cause  Failure
		looks  []Look
		why    string
		pauses bool
	}{
		{"the problem stays", Failure{Curable: true}, []Look{broken}, "no link", true},
		{"it is gone", Failure{Curable: true, Kind: CrashLoop}, []Look{broken, fine}, "", false},
		{"it was gone before the first look", Failure{Curable: true}, []Look{fine}, "", false},
		{"the look is older than the failure", Failure{Curable: true}, []Look{early}, "boom", true},
		{"another cause", Failure{}, []Look{fine}, "boom", true},
		{"another cause with the same text", Failure{}, []Look{{Began: t0, Why: "boom"}, fine}, "boom", false},
		{"a crash loop with another cause", Failure{Kind: CrashLoop}, []Look{broken, fine}, "boom", true},
	} {
		var s State
		c.cause.Why, c.cause.EndedAt = "boom", t0
		s.Fail(t0, c.cause, noJitter)
		for _, l := range c.looks {
			s.Examined(l)
		}
		if s.WhyFailed() != c.why || (s.Failed() && s.RetryAt() > t0) != c.pauses {
			t.Errorf("%s: %+v", c.name, s.failure)
		}
	}
}

func TestProblemThatNoLookSeesIsNotCuredForEver(t *testing.T) {
	var s State
	for i := range 2 * blindCuresMax {
		s.Fail(t0, Failure{Why: "boom", Curable: true, EndedAt: t0}, noJitter)
		s.StartedElsewhere(t0)
		if s.Examined(Look{Began: t0}); s.Failed() != (i >= blindCuresMax) {
			t.Fatalf("after failure %d: %+v", i+1, s.failure)
		}
	}
}

func TestCheckEligible(t *testing.T) {
	const retries = 2
	results := map[rune]error{'+': nil, '-': errors.New("no mount"), '?': policy.ErrNotChecked}
	for _, c := range []struct {
		results           string
		standing          status.Standing
		leaves            bool
		leaveIn, returnIn float64 // seconds
	}{
		{"", status.StandingUnchecked, false, 0, 0},
		{"+?", "", false, 0, 0},
		{"-?", status.StandingUnchecked, false, 0, 0},
		{"+-", status.StandingIneligible, false, 0, 0},
		{"+-+-", status.StandingIneligible, false, 0, 5},
		{"+----", status.StandingIneligible, true, 0, 0},
		{"+--+--", status.StandingIneligible, true, 5, 5},
		{"+--+--+--+", "", false, 10, 20},
	} {
		var s State
		for _, r := range c.results {
			s.Checked(t0, results[r], retries, true)
		}
		at, leaves := s.LeaveAt(retries)
		leaveIn, returnIn := max(at.Sub(t0), 0).Seconds(), max(s.ReturnAt().Sub(t0), 0).Seconds()
		if s.CheckStanding() != c.standing || leaves != c.leaves || leaveIn != c.leaveIn || returnIn != c.returnIn {
			t.Errorf("got %q %t %v %v, want %+v", s.CheckStanding(), leaves, leaveIn, returnIn, c)
		}
	}
}

func TestOnlyASuccessEndsAFailedCleanup(t *testing.T) {
	var s State
	for _, step := range []struct {
		name string
		do   func()
		want Cleanup
		why  string
	}{
		{"nothing to inherit", func() { s.InheritCleanup("", fault.Other) }, Clean, ""},
		{"nothing to retry", func() { s.RetryCleanup() }, Clean, ""},
		{"a boot", func() { s.InheritCleanup("old", fault.Other) }, Inherited, "old"},
		{"a failure", func() { s.CleanupFailed("busy", fault.Other) }, Unclean, "busy"},
		{"a reload", func() { s.InheritCleanup("old", fault.Other) }, Unclean, "busy"},
		{"a reset", s.Reset, Unclean, "busy"},
		{"a retry", func() { s.RetryCleanup() }, Recleaning, "busy"},
		{"a success", s.CleanedUp, Clean, ""},
	} {
		if step.do(); s.Cleanup() != step.want || s.CleanupError() != step.why {
			t.Fatalf("after %s: %+v", step.name, s.cleanup)
		}
	}
}
