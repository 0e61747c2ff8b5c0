package status

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// NodeState is the state of a node as seen by the node that reports it.
type NodeState string

// Node states. Their comments are in docs/reference.md.
const (
	NodeSyncing NodeState = "syncing" // the node boots, and waits for other nodes
	NodeUp      NodeState = "up"      // the node has booted, and answers
	NodeSuspect NodeState = "suspect" // the node is silent, but not proved dead, so it may still run apps
	NodeDown    NodeState = "down"    // the node is dead, or has never been heard
	NodeLeft    NodeState = "left"    // the node has shut down in an orderly way
)

// Alive reports whether a node in this state sends heartbeats.
func (s NodeState) Alive() bool { return s == NodeUp || s == NodeSyncing }

// Node describes one node.
type Node struct {
	Name    node.Name      `json:"name"`
	State   NodeState      `json:"state"`
	Hidden  bool           `json:"hidden"`
	Session policy.Session `json:"session"`
	Since   policy.Time    `json:"since"`
	Host    string         `json:"host"`
	Version string         `json:"version"`
	Drained bool           `json:"drained"`
	Drain   *policy.Order  `json:"drain,omitempty"`
	Joined  policy.Time    `json:"-"` // when its last session or process began
	Running []policy.App   `json:"running"`
	PID     int            `json:"pid,omitempty"`      // of the node's process, on its own machine
	LeaseMS int64          `json:"lease_ms,omitempty"` // the lease that holds now; 0: unknown
	BadDisk bool           `json:"bad_disk,omitempty"` // it can't write to its data directory

	ShortLeaseMS   int64  `json:"short_lease_ms,omitempty"`   // the lease in the node's files, if that needs two witnesses
	LeaseReason    string `json:"lease_reason,omitempty"`     // why the short lease does not hold now
	ShortIsDefault bool   `json:"short_is_default,omitempty"` // no file asks for the short lease

	Failures int         `json:"failures,omitempty"` // in a short time, if there were at least two
	CalmAt   policy.Time `json:"calm_at,omitempty"`  // when these no longer count, if the node stays up

	WardenFails bool    `json:"warden_fails,omitempty"` // it starts wardens, but none keeps running
	Remarks     Remarks `json:"remarks,omitempty"`

	Monitoring Monitoring `json:"monitoring,omitzero"` // of a node that is down: as it was
}

// Monitoring says how people hear of a machine's troubles.
type Monitoring struct {
	Notifier Presence `json:"notifier"` // a process of "regent notify" runs on the node's machine
	HTTP     Presence `json:"http"`     // the node serves the page and the metrics

	Refusal Refusal `json:"refusal,omitzero"` // of a notifier on any machine, because that machine may have no node
}

// Refusal says that the receiver of a process of "regent notify" takes no messages.
type Refusal struct {
	Host  string `json:"host"`  // where the process runs
	Error string `json:"error"` // of the last attempt; it has no secret of a URL
}

// Presence is empty for a node that has only just booted.
type Presence string

// The presences.
const (
	Present Presence = "yes"
	Missing Presence = "no"
)

// PresenceOf returns Present or Missing.
func PresenceOf(isThere bool) Presence {
	if isThere {
		return Present
	}
	return Missing
}
