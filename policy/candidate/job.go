package candidate

import (
	"cmp"
	"fmt"
	"time"
)

// Job says when a candidate ends without running the command. The zero value never does: it describes a service.
type Job struct {
	Once   bool          // end if a run has succeeded, or if too many have failed
	Retry  int           // with Once: how often other candidates repeat a failed run
	Skip   bool          // end if another candidate runs the command, or has started it
	Window time.Duration // how long before this candidate's start an earlier run still counts
	Waited time.Duration // how long the process needed to connect; Window and Wait count from before that
	Wait   time.Duration // end after this time as a standby; 0: never

	ReadsInput      bool // the first run uses up the input, so this candidate must not run the job again
	WindowIsDefault bool // if the earlier run had a longer window, that one applies
}

// skipPatience is how long a candidate with Job.Skip waits, beyond a lease. The next tick of cron brings another one.
const skipPatience = 30 * time.Second

// recordMax is how long a candidate tries to record the result of its job.
const recordMax = 5 * time.Minute

// awaitsResult reports whether the owner may have finished the job during an outage that has just ended.
func (m *Machine) awaitsResult() bool {
	r := m.view.Record
	return m.Job.Once && r != nil && r.Owner != "" && m.request.backAt != 0 && !m.reached(m.request.backAt+m.Lease.TTL/2)
}

// counts reports whether something that happened a while ago belongs to this candidate's job.
func (m *Machine) counts(ago time.Duration) bool {
	window := m.Job.window(m.view.Record)
	return m.now.Boot-ago >= m.born-m.Job.Waited-window
}

func (j Job) window(earlier *Record) time.Duration {
	if j.WindowIsDefault {
		return max(j.Window, time.Duration(earlier.Window))
	}
	return j.Window
}

// jobOver reports whether other candidates have made this one unnecessary.
func (m *Machine) jobOver() (End, bool) {
	s := m.view.current(m.now.Boot)
	r := s.Record
	if r == nil || r.Process == m.Process {
		return End{}, false
	}
	again := "to run it anyway, add --window 0"
	over := func(hint, format string, args ...any) (End, bool) {
		return End{Reason: Elsewhere, Text: fmt.Sprintf(format, args...), Hint: hint}, true
	}
	started := s.Age + time.Duration(r.Ran)
	ended := func(hint, format string, args ...any) (End, bool) {
		if !m.accepts(r) {
			return End{Reason: GaveUp, Text: fmt.Sprintf("%s has just run on %s, but with another command", m.Name, cmp.Or(r.Owner, r.Last.Node)), Hint: again + ". If it is the same job, add --new-command"}, true
		}
		return over(hint, format, args...)
	}
	switch {
	case m.Job.Skip && s.Active():
		if !m.accepts(r) && !m.reached(m.born+answerMax) { // a refusal is more helpful
			return End{}, false
		}
		return over("", "skipped: %s runs on %s", m.Name, r.Owner)
	case m.Job.Skip && (r.Owner != "" || r.Last.Outcome != "") && m.counts(started):
		return ended(again, "skipped: %s started on %s %v ago", m.Name, cmp.Or(r.Owner, r.Last.Node), started.Round(time.Second))
	case !m.Job.Once || !m.counts(s.Age):
	case r.Last.Outcome == Succeeded:
		return ended(again, "%s has run on %s: the command %s", m.Name, r.Last.Node, r.Last.Text)
	case r.Last.Outcome == Failed && r.Failures > m.Job.Retry:
		return ended(again+". To repeat failed runs, use --retry N", "%s has failed on %s: the command %s", m.Name, r.Last.Node, r.Last.Text)
	}
	return End{}, false
}

// failuresSoFar returns how many runs of this candidate's job have failed.
func (m *Machine) failuresSoFar() int {
	s := m.view.current(m.now.Boot)
	if s.Record == nil || !m.Job.Once || s.Record.Last.Outcome == Succeeded || !m.counts(s.Age) {
		return 0
	}
	return s.Record.Failures
}

// giveUpWaiting keeps the candidates of many ticks from piling up during an outage.
func (m *Machine) giveUpWaiting() {
	if why, wait := m.waitIsOver(), m.Job.Wait.Round(time.Millisecond); why != "" && m.endedAt == 0 {
		m.endWith(End{Reason: Elsewhere, Text: fmt.Sprintf("gave up after %v as a standby: %s %s", wait, m.Name, why)})
	} else if why != "" { // a script must not think that the command has not run here
		m.endWith(End{Reason: GaveUp, Text: fmt.Sprintf("the command was killed, and this process gave up after %v as a standby: %s %s", wait, m.Name, why)})
	}
	if limit := m.view.longest + skipPatience; m.Job.Skip && m.reached(m.born+limit) {
		m.endWith(End{Reason: GaveUp, Text: fmt.Sprintf("%s has not started: NATS has not confirmed a claim for %v", m.Name, limit), Hint: "run: regent status"})
	}
}

// waitIsOver applies Job.Wait. Even the shortest wait gets a singleton that is free.
func (m *Machine) waitIsOver() (why string) {
	switch r, v := &m.request, &m.view; {
	case m.Job.Wait == 0 || !m.reached(cmp.Or(m.endedAt, m.born-m.Job.Waited)+m.Job.Wait):
	case r.failingSince != 0 && m.reached(r.failingSince+outageNotice), r.open && m.reached(r.sent.Boot+outageNotice):
		return "can't start, because NATS does not answer"
	case v.bucket == "" || m.reached(v.freeAt()):
	case v.current(m.now.Boot).Active():
		return "runs on " + string(v.Record.Owner)
	default:
		return "waits up to one lease, in case an old instance still runs"
	}
	return ""
}
