package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Exit says how an instance has ended by itself, or has failed to start.
type Exit struct {
	Node   node.Name    `json:"node,omitempty"`
	Time   policy.Time  `json:"time"`
	Epoch  policy.Epoch `json:"epoch"`
	RanMS  int64        `json:"ran_ms"`
	Status int          `json:"status"` // after a signal, 128 plus its number; -1: it failed without a status
	Reason string       `json:"reason"` // a sentence, without the app's output
	Cause  ExitCause    `json:"cause,omitzero"`

	FailedStart bool `json:"failed_start,omitempty"` // the instance has never run
}

// ExitCause says why an instance has ended. The flags can occur together with several kinds.
type ExitCause struct {
	Kind        ExitKind `json:"kind,omitempty"`          // empty: another failure, such as an unknown user
	NeverReady  bool     `json:"never_ready,omitempty"`   // the app ended before its ready check passed
	OutOfMemory bool     `json:"out_of_memory,omitempty"` // a process of the app exceeded limits.memory
	CrashLoop   bool     `json:"crash_loop,omitempty"`    // this exit exceeded the restart limit
}

// ExitKind says what has ended an instance.
type ExitKind string

// The kinds of exits. A newer node may send others.
const (
	ExitStatus       ExitKind = "status"        // the command exited
	ExitSignal       ExitKind = "signal"        // a signal ended the command
	ExitBackground   ExitKind = "background"    // the command exited with status 0, and left processes behind
	ExitReturned     ExitKind = "returned"      // an app in Go returned no error
	ExitError        ExitKind = "error"         // an app in Go returned an error or panicked
	ExitUnhealthy    ExitKind = "unhealthy"     // the node stopped the app after failed health checks
	ExitStartTimeout ExitKind = "start_timeout" // the node killed the app because its start took too long
)

// Clean reports whether the app has simply finished its work.
func (e *Exit) Clean() bool {
	return e.Status == 0 && !e.Cause.CrashLoop && !e.Cause.NeverReady && (e.Cause.Kind == "" || e.Cause.Kind == ExitStatus) || e.Cause == ExitCause{Kind: ExitReturned}
}

// PublicReason returns a short Reason for readers without a login. It uses only the typed fields, because
// Reason may contain a secret: the error of an app in Go, or a path.
func (e *Exit) PublicReason() string {
	var phrases []string
	add := func(applies bool, phrase string) {
		if applies {
			phrases = append(phrases, phrase)
		}
	}
	c, ended := e.Cause, EndedAfter(time.Duration(e.RanMS)*time.Millisecond)
	add(c.CrashLoop, "crash loop")
	add(c.NeverReady, "never ready")
	add(c.Kind == ExitStartTimeout, "start_timeout")
	add(c.Kind == ExitUnhealthy, "health check failed")
	add(c.Kind == ExitReturned, ended+" without an error")
	add(c.Kind == ExitError, ended+" with an error")
	add(c.Kind == ExitSignal, fmt.Sprintf("%s by signal %d", ended, e.Status-128))
	add(c.Kind == ExitBackground, ended+" with status 0: it went to the background")
	// An old record has only the status. A command that ran out of memory has -1 instead of 0.
	add(c.Kind == ExitStatus || c.Kind == "" && e.Status >= 0, fmt.Sprintf("%s with status %d", ended, max(e.Status, 0)))
	add(c.OutOfMemory, "out of memory")
	return cmp.Or(strings.Join(phrases, ": "), "failed")
}

// EndedAfter returns the first words of the Reason of an app that has ended by itself.
func EndedAfter(ran time.Duration) string {
	switch {
	case ran < time.Second:
		return fmt.Sprintf("ended after %d ms", ran.Milliseconds())
	case ran < time.Minute:
		return fmt.Sprintf("ended after %.1f s", ran.Seconds())
	}
	return fmt.Sprintf("ended after %v", ran.Round(time.Second))
}
