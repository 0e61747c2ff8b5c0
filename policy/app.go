// Package policy (not for users) defines regent's terms: apps and their specifications, the records in the store,
// and the lease.
//
// It has no clock, no state and no I/O. Package policy/machine applies its rules over time.
//
// Only the names in the API of package manager are meant for users.
package policy

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// App is the name of an application, as an Erlang atom or a YAML key: [A-Za-z][A-Za-z0-9_@-]*, at
// most 128 bytes.
type App string

// ParseApp checks s against the grammar of App.
func ParseApp(s string) (App, error) {
	switch {
	case s == "":
		return "", errors.New("invalid app name: empty")
	case len(s) > 128:
		return "", fmt.Errorf("invalid app name %q: longer than 128 bytes", s[:20]+"…")
	case !isLetter(rune(s[0])):
		return "", fmt.Errorf("invalid app name %q: must begin with a letter", s)
	}
	for _, c := range s {
		if !isLetter(c) && !strings.ContainsRune("0123456789_@-", c) {
			return "", fmt.Errorf("invalid app name %q: %q is not allowed (letters, digits, _, @ and - are)", s, c)
		}
	}
	return App(s), nil
}

func isLetter(c rune) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }

// RestartType says what happens to the node when the app ends (OTP: application:start/2).
type RestartType string

// The restart types of OTP.
const (
	Temporary RestartType = "temporary" // the node only reports that the app has ended
	Transient RestartType = "transient" // the node exits if the app ended abnormally
	Permanent RestartType = "permanent" // the node exits
)

// ParseRestartType accepts the three names of OTP.
func ParseRestartType(s string) (RestartType, error) {
	switch t := RestartType(s); t {
	case Temporary, Transient, Permanent:
		return t, nil
	}
	return "", fmt.Errorf("invalid restart type %q: expected permanent, transient or temporary", s)
}

// Restart limits how often a node restarts an app that ended by itself. Beyond the limit, the app
// is in a crash loop.
type Restart struct {
	Max     int           // restarts allowed per period
	Within  time.Duration // length of the period
	Backoff time.Duration // first pause before a restart; it doubles each time
	Jitter  float64       // each pause grows by a random fraction, at most Jitter

	Always bool // for a permanent app, an end without an error is no crash, and the app starts again at once

	KeepGrowing bool // the pause doubles until the app has run well, not only within one period

	UnhealthyMax int // the app moves early when health checks have ended this many instances in a row; 0: never
}

// StartType tells an app why it is started (OTP: the first argument of Module:start/2).
type StartType string

// The start types of OTP.
const (
	StartNormal   StartType = "normal"
	StartFailover StartType = "failover"
	StartTakeover StartType = "takeover"
)

// Phase is one start phase of an app (OTP: the key start_phases).
type Phase struct {
	Name string `json:"name"`
	Args string `json:"args,omitempty"` // JSON, passed to the app unchanged; may be empty
	Of   App    `json:"of,omitempty"`   // the included app that has this phase (OTP: included_applications); empty: the app itself
}

// String returns the name of the phase. The name of an included app comes before it: "app:phase".
func (p Phase) String() string {
	if p.Of == "" {
		return p.Name
	}
	return string(p.Of) + ":" + p.Name
}
