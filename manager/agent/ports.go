package agent

import (
	"context"
	"time"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
)

// Store is the bucket with the cluster's records (package kv).
type Store interface {
	// CAS performs one compare-and-set. With OutcomeUnknown, the error says why there was no
	// answer. The write may have been applied, or may be applied later.
	CAS(ctx context.Context, w policy.Write) (policy.Revision, policy.Outcome, error)
	// ReadThrough reads a cell from the stream leader. If alt is set, the request goes through
	// another server than usual. After an error, nothing is known about the cell.
	ReadThrough(ctx context.Context, key policy.Key, alt bool) (policy.Cell, error)
	// Watch delivers the content of the bucket, then its changes in order, from one goroutine,
	// until ctx ends.
	Watch(ctx context.Context, deliver func(policy.View)) error
}

// Bus sends heartbeats (package bus).
type Bus interface {
	// PublishBeat sends a heartbeat. If one is lost, the next one replaces it.
	PublishBeat(b machine.Heartbeat) error
}

// Ledger stores the history (package kv).
type Ledger interface {
	// Append adds an event. Adding it twice does no harm, because it has an ID.
	Append(ctx context.Context, e audit.Event) error
}

// Disk stores what a node must remember over restarts.
type Disk interface {
	// Save returns nil only when mem is safely on the disk.
	Save(mem machine.Memory) error
}

// Prover looks at processes that another run of a node has left on this host.
type Prover interface {
	// Prove kills what is left of that run's apps. It returns true if the agent and all its process
	// groups are certainly gone.
	Prove(rec policy.SessionRecord) bool
}

// LastResort kills this process from outside if it hangs (package lastresort).
type LastResort interface {
	// Arm sets the time at which the process is killed; 0 means never.
	Arm(at machine.Instant)
}

// Runners returns the runner of an app, or false if the app can't run on this node.
type Runners func(policy.App) (run.Runner, bool)

// Journal keeps events until the ledger has them, even if this process ends. It is used by one
// goroutine.
type Journal interface {
	// Add keeps an event.
	Add(e audit.Event) error
	// Clear removes all events: the ledger has them.
	Clear() error
}

// Observer has functions for metrics. They may be nil, are called from any goroutine and must not
// block.
type Observer struct {
	// Event is called with every event of the history.
	Event func(e audit.Event)
	// Wrote is called after every write.
	Wrote func(op machine.Op, outcome policy.Outcome, took time.Duration)
}

// Clock is the time of this host.
type Clock interface {
	// Now also counts while the host is suspended, and never goes back (CLOCK_BOOTTIME).
	Now() machine.Instant
	// Wall is the wall clock in Unix milliseconds. It shows how long a virtual machine was paused.
	Wall() int64
	// Name is the same for two processes if they read the same clock.
	Name() string
}
