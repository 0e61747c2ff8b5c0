package trouble

import "slices"

// Severity says whether to get up. It is the level of a message of "regent notify", and the label of an alert in alerts.yaml.
type Severity string

// The severities.
const (
	Critical Severity = "critical" // get up: clients are not served, or data is in danger
	Warning  Severity = "warning"  // it can wait until the morning
	Info     Severity = "info"     // it may be intended, or it is over
	Resolved Severity = "ok"       // an incident has ended
)

// Exceeds reports whether s is worse than other. The empty severity is the least.
func (s Severity) Exceeds(other Severity) bool {
	rising := []Severity{Resolved, Info, Warning, Critical}
	return slices.Index(rising, s) > slices.Index(rising, other)
}

// Severity returns how urgent a trouble of this kind is, once it has lasted.
func (k Kind) Severity() Severity {
	switch level := k.Row().Level; {
	case level == Down, k == NoQuorum: // without a quorum all distributed apps stop
		return Critical
	case level == Degraded:
		return Warning
	}
	return Info
}
