// Package policy defines regent's terms: apps and their specifications, the records in the store,
// and the lease.
//
// It has no clock, no state and no I/O. Package policy/machine applies its rules over time.
package policy

import (
	"errors"
	"fmt"
)

// App is the name of an application, as an Erlang atom or a YAML key: [A-Za-z][A-Za-z0-9_@-]*, at
// most 128 bytes.
type App string

// ErrApp is wrapped by every error of ParseApp.
var ErrApp = errors.New("invalid app name")

// ParseApp checks s against the grammar of App.
func ParseApp(s string) (App, error) {
	switch {
	case s == "":
		return "", fmt.Errorf("%w: empty", ErrApp)
	case len(s) > 128:
		return "", fmt.Errorf("%w %q: longer than 128 bytes", ErrApp, s[:20]+"…")
	case !letter(s[0]):
		return "", fmt.Errorf("%w %q: must begin with a letter", ErrApp, s)
	}
	for _, c := range s {
		if c > 'z' || !letter(byte(c)) && (c < '0' || c > '9') && c != '_' && c != '@' && c != '-' {
			return "", fmt.Errorf("%w %q: %q is not allowed (letters, digits, _, @ and - are)", ErrApp, s, c)
		}
	}
	return App(s), nil
}

func letter(c byte) bool { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }

// RestartType says what happens to the node when the app ends (OTP: application:start/2).
type RestartType string

// The restart types of OTP.
const (
	Temporary RestartType = "temporary" // the node only reports it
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

// StartKind tells an app why it is started (OTP: the first argument of Module:start/2).
type StartKind string

// The start kinds of OTP.
const (
	StartNormal   StartKind = "normal"
	StartFailover StartKind = "failover"
	StartTakeover StartKind = "takeover"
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
