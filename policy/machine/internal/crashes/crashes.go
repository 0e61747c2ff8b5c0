// Package crashes remembers the instances of one app that have ended by themselves on this node. It decides whether
// the restart limit allows another restart, and after which pause.
package crashes

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine/internal/clock"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// State is the crash history of one app. The zero value has no crashes.
type State struct {
	ends      []clock.Instant // times of recent crashes, each minus the value of the field excluded at that time
	excluded  time.Duration   // see Exclude
	doublings int             // how often the next pause is doubled
	upSince   clock.Instant   // see Healthy; 0: the app is not
	unhealthy int             // how many of the latest crashes in a row were failed health checks

	streak    trouble.ShortRuns
	rerunning bool // see Rerunning
	restarts  bool // see NextIsRestart

	series  series
	summary Summary
}

// Summary is what commands and the status say about the crashes.
type Summary struct {
	Last     status.Exit
	LastRun  uint64 // the number of the instance that Last describes
	Down     bool   // no instance has started here since, and no start or stop command has come
	Restarts int
	Recurs   bool // see Crashed
}

const doublingsMax = 6

// HealthyMin is how long an app must be healthy until it has run well.
const HealthyMin = time.Minute

// ForgivenAfter is how long an app must be healthy until its pauses are short again.
func ForgivenAfter(limit policy.Restart) time.Duration { return max(HealthyMin, limit.Within) }

// Summary returns a copy for readers.
func (s *State) Summary() Summary { return s.summary }

// GivesUp is called for each crash, before Count. It reports whether the app moves at once, because restarts don't cure
// its health check. An instance that has worked for longer than limit.Within was cured.
func (s *State) GivesUp(now clock.Instant, limit policy.Restart, kind status.ExitKind, canMove func() bool) bool {
	if kind != status.ExitUnhealthy || limit.UnhealthyMax == 0 {
		s.unhealthy = 0
		return false
	}
	if len(s.ends) == 0 || now.Add(-s.excluded).Sub(s.ends[len(s.ends)-1]) > limit.Within {
		s.unhealthy = 0
	}
	s.unhealthy++
	return s.unhealthy >= limit.UnhealthyMax && canMove()
}

// Count counts a crash against the restart limit, and returns when to restart the app. If the limit is exceeded, ok is
// false and the count begins again.
func (s *State) Count(now clock.Instant, limit policy.Restart, jitter func(time.Duration) time.Duration) (at clock.Instant, ok bool) {
	end := now.Add(-s.excluded)
	s.ends = slices.DeleteFunc(s.ends, func(t clock.Instant) bool { return end.Sub(t) > limit.Within })
	if len(s.ends) >= limit.Max {
		s.ends, s.doublings = nil, 0
		return 0, false
	}
	if !limit.KeepGrowing {
		s.doublings = len(s.ends)
	}
	pause := jitter(limit.Backoff << min(s.doublings, doublingsMax))
	s.ends, s.doublings = append(s.ends, end), s.doublings+1
	s.Exclude(pause)
	return now.Add(pause), true
}

// Exclude makes the restart limit ignore a time in which the app did not work. Otherwise long pauses, starts, hangs
// or cleanups would hide a crash loop.
func (s *State) Exclude(d time.Duration) { s.excluded += d }

// ClaimedAfterStart is called for the first claim after a start command. The app gets its whole restart limit again.
func (s *State) ClaimedAfterStart() { s.ends = nil }

// Exited notes the end of an instance that the node has not stopped.
func (s *State) Exited(run uint64, how status.Exit) {
	s.summary.Last, s.summary.LastRun, s.summary.Down, s.upSince = how, run, true, 0
	s.rerunning = false
	s.restarts = true
}

// Finished is called for an end without an error. It reports whether the app starts again at once, and has not crashed.
// Then the caller leaves Exited out.
func (s *State) Finished(limit policy.Restart, how status.Exit) (reruns bool) {
	s.rerunning = limit.Always && !s.streak.Ended(time.Duration(how.RanMS)*time.Millisecond)
	if s.rerunning && s.summary.Restarts == 0 && !s.summary.Recurs { // otherwise readers still need the last crash
		s.summary.Last = how
	}
	return s.rerunning
}

// Rerunning reports whether the app is between Finished and its next start. That gap does not end the wait for ForgiveAt.
func (s *State) Rerunning() bool { return s.rerunning }

// Started is called when the start of an instance is complete.
func (s *State) Started() { s.rerunning = false }

// series is a row of crashes with at most seriesGapMax between two of them.
type series struct {
	length     int
	bursts     int // crashes in quick succession count as one
	last, ends clock.Instant
}

const (
	seriesMin    = 3
	seriesGapMax = 15 * time.Minute
)

// Crashed notes the crash of an instance that has run for some time. Crashes count as recurring from the third one of a
// series until SeriesEnds, even if the app is forgiven in between, or if failed starts follow them.
//
// The series ends when the next crash is long overdue. Only the time in which the app ran says when that is due, because
// the pauses of a crash loop grow to minutes. And one or two outages show no rhythm, however many crashes each has caused.
func (s *State) Crashed(now clock.Instant, ran time.Duration) {
	if now.Sub(s.series.last) > seriesGapMax {
		s.series = series{ends: s.series.ends}
	}
	overdue := max(2*ran, HealthyMin)
	if s.series.length == 0 || overdue > HealthyMin {
		s.series.bursts++
	}
	if s.series.bursts < seriesMin {
		overdue = HealthyMin
	}
	s.series.length++
	s.series.last = now
	if s.series.length >= seriesMin {
		s.summary.Recurs = true
		s.series.ends = max(s.series.ends, now.Add(overdue))
	}
}

// SeriesEnds returns when the next crash of a series is long overdue.
func (s *State) SeriesEnds() clock.Instant { return s.series.ends }

// EndSeries is called when SeriesEnds has passed.
func (s *State) EndSeries() { s.summary.Recurs = false }

// Starting is called for each new instance. After Exited, that counts as a restart.
func (s *State) Starting() {
	if s.NextIsRestart() {
		s.summary.Restarts++
	}
	s.summary.Down = false
}

// NextIsRestart reports whether the app has ended here, and has not run well anywhere since.
func (s *State) NextIsRestart() bool { return s.summary.Down && s.restarts }

// CountsRestarts reports whether RanWell would change something.
func (s *State) CountsRestarts() bool { return s.summary.Restarts > 0 || s.NextIsRestart() }

// Commanded is called for a start or stop command. The next start is then no restart.
func (s *State) Commanded() {
	s.summary.Down = false
	s.rerunning = false
	s.BeginAnew()
}

// BeginAnew is called when an operator has stopped or started the app, probably to repair it. The pauses stay as long as they are.
func (s *State) BeginAnew() {
	s.series = series{}
	s.EndSeries()
	s.RanWell()
}

// Healthy notes that the app is healthy on some node. The waits for WellAt and ForgiveAt begin with the first call.
func (s *State) Healthy(now clock.Instant) {
	if s.upSince == 0 {
		s.upSince = now
	}
}

// WellAt returns when a healthy app has run well.
func (s *State) WellAt() clock.Instant { return s.upSince.Add(HealthyMin) }

// RanWell clears the count of restarts. The last exit stays, for display.
func (s *State) RanWell() {
	s.summary.Restarts = 0
	s.restarts = false
}

// BacksOff reports whether earlier crashes may lengthen the next pause.
func (s *State) BacksOff() bool { return s.doublings > 0 }

// EndWait ends the wait for ForgiveAt: the app is not healthy, or there is nothing to forgive.
func (s *State) EndWait() { s.upSince = 0 }

// ForgiveAt returns when a healthy app has run for long enough.
func (s *State) ForgiveAt(limit policy.Restart) clock.Instant {
	return s.upSince.Add(ForgivenAfter(limit))
}

// Forgive makes the next pause short again.
func (s *State) Forgive() { s.doublings = 0 }

// Reset forgets everything. It is called for "regent reset", and for a new definition of the app.
func (s *State) Reset() { *s = State{} }
