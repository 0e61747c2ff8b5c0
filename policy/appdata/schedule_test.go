package appdata

import (
	"errors"
	"testing"
	"time"
)

var usual = Source{Holder: "n1@h", Since: 1, Every: time.Minute}

func TestWhatANewSourceChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*Source)
		due      time.Duration
		outdates bool
	}{
		"nothing":           {change: func(*Source) {}, due: boot + time.Minute},
		"another interval":  {change: func(s *Source) { s.Every = time.Hour }},
		"the app has ended": {change: func(s *Source) { s.Final = 1 }},
		"a newer copy":      {change: func(s *Source) { s.Trails = true }, due: boot + time.Second},
		"the copy is gone":  {change: func(s *Source) { s.Unfit = true }, due: boot + 5*time.Second},
		"an early round":    {change: func(s *Source) { s.Round = Round{ID: 1} }},
		"the last round":    {change: func(s *Source) { s.Round = Round{ID: 1, Last: true} }, outdates: true},
		"a new owner":       {change: func(s *Source) { s.Holder, s.Since = "n2@h", 2 }, outdates: true},
		"the key is gone":   {change: func(s *Source) { s.Every = 0 }, outdates: true},
	} {
		var s Schedule
		next := usual
		c.change(&next)
		s.Begin(boot, usual)
		outdates := s.IsOutdated(next)
		s.succeeded(boot + time.Second)
		if due := s.DueAt(next); due != c.due || outdates != c.outdates {
			t.Errorf("%s: due at %v, outdates the attempt: %t", name, due, outdates)
		}
	}
}

func TestWhenAFailureIsReported(t *testing.T) {
	for failure, want := range map[Failure]time.Duration{Failed: 3 * time.Second, Full: 0, NoRsync: 0, Shared: 0} {
		var s Schedule
		now := boot
		for Works(s.Fill(now, CopyReport{Every: 1})) {
			now = max(now, s.DueAt(usual))
			s.Begin(now, usual)
			s.failed(now, failure, errors.New("no"))
		}
		if pause := s.DueAt(usual) - now; now-boot != want || pause != 5*time.Second || s.Fill(now, CopyReport{}).Rests {
			t.Errorf("%s: %+v after %v, then a pause of %v", failure, s.Fill(now, CopyReport{}), now-boot, pause)
		}
	}
}

func TestRestsDoubleAfterFailedLastCopies(t *testing.T) {
	var s Schedule
	now, last := boot, usual
	for i, minutes := range []int{1, 2, 4, 8, 16, 32, 60, 60} {
		last.Round = Round{ID: int64(i + 1), Last: true}
		s.Begin(now, last)
		s.failed(now, Full, errors.New("no"))
		s.Begin(now, usual)
		s.succeeded(now)
		now += time.Duration(minutes) * time.Minute
		if !s.Fill(now-1, CopyReport{}).Rests || s.Fill(now, CopyReport{}).Rests {
			t.Fatalf("rest %d does not last %d minutes", i+1, minutes)
		}
	}
}

func TestARoundIsDoneOnlyByACopyThatBeganForIt(t *testing.T) {
	var s Schedule
	asked := usual
	asked.Round.ID = 7
	for _, source := range []Source{usual, asked} {
		s.Begin(boot, source)
		before := s.Fill(boot, CopyReport{}).Round
		s.succeeded(boot)
		if after := s.Fill(boot, CopyReport{}).Round; before != 0 || after != source.Round.ID {
			t.Errorf("for %+v, the round is %d and then %d", source.Round, before, after)
		}
	}
}

func TestWhatFollowsAShortFailureOfALastCopy(t *testing.T) {
	last, moved := usual, usual
	last.Round, moved.Since = Round{ID: 1, Last: true}, 2
	for next, rests := range map[Source]bool{last: false, moved: false, usual: true} {
		var s Schedule
		s.Begin(boot, last)
		s.failed(boot, Failed, errors.New("no"))
		if s.Fill(boot, CopyReport{}).Rests {
			t.Fatal("the standby rests while it still tries")
		}
		s.Begin(boot, next)
		s.succeeded(boot)
		if got := s.Fill(boot, CopyReport{}).Rests; got != rests {
			t.Errorf("after a copy of %+v, it rests: %t", next, got)
		}
	}
}
