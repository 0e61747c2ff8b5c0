package fitness

import (
	"github.com/regent/regent/policy/trouble/fault"
)

// Cleanup says whether something of the app's last instance may be left on this node.
type Cleanup int

// The states of the cleanup.
const (
	Clean     Cleanup = iota
	Inherited         // it has failed in an earlier process, and this one has not reported that yet
	Unclean
	Recleaning // it has failed, and runs again
)

type cleanup struct {
	state Cleanup
	why   string
	fault fault.Fault
}

// Cleanup returns the state of the cleanup.
func (s *State) Cleanup() Cleanup { return s.cleanup.state }

// CleanupError returns why the last cleanup has failed, or "".
func (s *State) CleanupError() string { return s.cleanup.why }

// CleanupFault returns the cause behind CleanupError.
func (s *State) CleanupFault() fault.Fault { return fault.OfCleanup(s.cleanup.fault, s.cleanup.why) }

// InheritCleanup takes the error that an earlier process has left, if any. An error of this process is newer, and stays.
func (s *State) InheritCleanup(why string, f fault.Fault) {
	if why != "" && s.cleanup.state == Clean {
		s.cleanup = cleanup{Inherited, why, f}
	}
}

// CleanupFailed keeps the app from this node until CleanedUp. Reset alone does not end that.
func (s *State) CleanupFailed(why string, f fault.Fault) { s.cleanup = cleanup{Unclean, why, f} }

// RetryCleanup reports whether the caller must run the cleanup now: it has failed, and does not run yet.
func (s *State) RetryCleanup() bool {
	due := s.cleanup.state == Inherited || s.cleanup.state == Unclean
	if due {
		s.cleanup.state = Recleaning
	}
	return due
}

// CleanedUp is called when the retry has succeeded.
func (s *State) CleanedUp() { s.cleanup = cleanup{} }
