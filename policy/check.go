package policy

import (
	"cmp"
	"time"
)

// Check is a way to ask an app whether it works. At most one of the first four fields is set.
type Check struct {
	HTTP   string   // a URL
	TCP    string   // HOST:PORT
	Exec   []string // a program and its arguments
	Notify bool     // the app sends messages to NOTIFY_SOCKET

	Interval time.Duration // from the end of one attempt to the next
	Timeout  time.Duration // limit for one attempt
	Retries  int           // after this many failures in a row the app is unhealthy
}

// IsSet reports whether there is anything to check.
func (c Check) IsSet() bool { return c.HTTP != "" || c.TCP != "" || c.NeedsCommand() }

// NeedsCommand reports whether the check works only for a command, and not for an app in Go.
func (c Check) NeedsCommand() bool { return c.Notify || len(c.Exec) > 0 }

// Checks say when the start of an app is complete, and when the app hangs.
type Checks struct {
	Ready, Health Check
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

// Condition describes the health of an instance in short, readable texts.
type Condition struct {
	StatusText string `json:"status_text,omitempty"` // the app's last STATUS= message
	Check      string `json:"check,omitempty"`       // why the last check failed; empty if it passed
}
