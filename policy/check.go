package policy

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Check is a way to ask an app whether it works. At most one of the first four fields is set.
type Check struct {
	HTTP   string   // a URL
	TCP    string   // HOST:PORT
	Exec   []string // a program and its arguments
	Notify bool     // the app sends messages to NOTIFY_SOCKET

	CAFile     string // an https check trusts the certificates in this file, and not those of the system
	SkipVerify bool   // an https check accepts every certificate

	Interval time.Duration // from the end of one attempt to the next
	Timeout  time.Duration // limit for one attempt
	Retries  int           // after this many failures in a row the app is unhealthy
}

// IsSet reports whether there is anything to check.
func (c Check) IsSet() bool { return c.HTTP != "" || c.TCP != "" || c.NeedsCommand() }

// NeedsCommand reports whether the check works only for a command, and not for an app in Go.
func (c Check) NeedsCommand() bool { return c.Notify || len(c.Exec) > 0 }

// Checks say when the start of an app is complete, when the app hangs, and which nodes may run it.
type Checks struct {
	Ready, Health Check
	Eligible      Check         // runs on each node of the list, also without an instance
	StartTimeout  time.Duration // 0: not set
}

const defaultStartTimeout = 30 * time.Second

// StartLimit returns how long a start may take, or 0 if the app has no limit of its own.
func (c Checks) StartLimit() time.Duration {
	if c.Ready.IsSet() {
		return cmp.Or(c.StartTimeout, defaultStartTimeout)
	}
	return c.StartTimeout
}

// HealthGrace returns how long failed health checks are ignored while none has passed yet. Without a
// ready check, only this limit distinguishes a slow start from a hang.
func (c Checks) HealthGrace() time.Duration {
	if c.Ready.IsSet() {
		return 0
	}
	return cmp.Or(c.StartTimeout, defaultStartTimeout)
}

// ErrNotChecked means that the node has a problem, such as a full disk. The app may be healthy.
var ErrNotChecked = errors.New("the node could not run the check")

// ErrRecovering means that a check has failed because of a recovery, which a restart would only make begin anew.
var ErrRecovering = errors.New("it may still recover its data")

// Health is what the health checks of one instance have found. Before the first check it is zero.
type Health struct {
	Passed   bool          // at least one check has passed
	WorkedAt time.Duration // when the last check passed
	Failures int           // counted failures since then
	Problem  string        // why the last check failed; empty if it passed
}

// CountHealth adds the result of one health check, and reports whether the app hangs. Times are measured
// from the beginning of the first health check.
func (c Checks) CountHealth(h Health, result error, now time.Duration) (_ Health, hangs bool) {
	switch {
	case result == nil:
		h = Health{Passed: true, WorkedAt: now}
	case errors.Is(result, ErrNotChecked):
		h.Problem = "health unknown: " + result.Error()
	case errors.Is(result, ErrRecovering):
		h.Failures, h.Problem = 0, result.Error()
	case !h.Passed && now < c.HealthGrace():
		h.Problem = "no health check has passed yet: " + result.Error()
	default:
		h.Failures++
		h.Problem = fmt.Sprintf("health check failed (%d of %d): %v", h.Failures, c.Health.Retries, result)
		hangs = h.Failures >= c.Health.Retries
	}
	return h, hangs
}

// Condition describes the health of an instance in short, readable texts.
type Condition struct {
	StatusText string `json:"status_text,omitempty"` // what a job or a slow stop waits for, in regent's words
	Ineligible string `json:"ineligible,omitempty"`  // why the instance's node fails the check "eligible"
	Check      string `json:"check,omitempty"`       // why the last check failed; empty if it passed
	Services   string `json:"services,omitempty"`    // of a Compose project, such as "db: running, healthy; migrate: finished"

	Healthy bool `json:"healthy,omitempty"` // the app has a health check, and its last attempt has passed

	Interrupted bool `json:"interrupted,omitempty"` // somebody else has stopped the app for a while, as Check says

	Announce      AnnounceState `json:"announce,omitempty"`       // empty without that key
	AnnounceError string        `json:"announce_error,omitempty"` // why the last run of that command has failed
}

// AnnounceState says whether an app's owner has pointed the clients at itself, with the key "announce".
type AnnounceState string

// The states.
const (
	AnnouncePending AnnounceState = "pending" // the command has not succeeded yet
	AnnounceOverdue AnnounceState = "overdue" // the same, and it has failed for a minute
	AnnounceDone    AnnounceState = "done"    // it has succeeded since the app came to this node
)

// IsAwaited reports whether the clients may still go to another node.
func (s AnnounceState) IsAwaited() bool { return s == AnnouncePending || s == AnnounceOverdue }
