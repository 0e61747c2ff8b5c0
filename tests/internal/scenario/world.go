package scenario

import "time"

// Engine makes clusters in which scenarios run.
type Engine interface {
	Name() string
	// Side is Erlang or Regent. The engine runs the scenario's lines for that side.
	Side() string
	// Begin makes the cluster of a scenario. All its nodes are down.
	Begin(s *Scenario) (World, error)
}

// World is the cluster of one scenario. Its methods don't wait until a command has taken effect.
type World interface {
	// Do executes any statement other than a call, "wait" or "expect".
	Do(st Statement) error
	// Call starts a call on a node. Its result arrives as an event with the same number.
	Call(number int, st Statement, node string) error
	// Now returns the cluster's time. Pass lets the cluster run for the duration
	// d.
	Now() time.Duration
	Pass(d time.Duration) error
	// Events returns the events since the previous call.
	Events() []Event
	// Calm is how long nothing must happen before the cluster counts as settled. Patience is how
	// long an expected event may take.
	Calm() time.Duration
	Patience() time.Duration
	Close()
}

// EventKind says what kind of event was seen.
type EventKind string

// The kinds of events.
const (
	NodeUp     EventKind = "up"
	NodeEnds   EventKind = "ends"  // a node exited; Event.Word says how
	AppStart   EventKind = "start" // the app's start callback is called
	AppPhase   EventKind = "phase" // a start phase runs; Event.Word names the included app, if any, and the phase
	AppStarted EventKind = "started"
	AppFailed  EventKind = "failed" // the app's start failed
	AppPrep    EventKind = "prep"   // the app's prep_stop callback is called
	AppEnds    EventKind = "end"    // all of the app's processes have ended
	Reply      EventKind = "reply"
)

// Event is an observed change of a node, an app or a call.
type Event struct {
	At   time.Duration
	Kind EventKind
	Node string
	App  string
	Word string // depending on the kind: a start type, how a node ended, or a call's result
	From string // the app's previous node, in a failover or takeover
	Call int
}

// How a node ended. Errors in the configuration have their own names.
const (
	Killed     = "killed"
	ExitNormal = "exits normal"
	ExitByApp  = "exits app"       // a permanent app ended
	ExitSync   = "exits mandatory" // a mandatory node is missing
	ExitDigest = "exits mismatch"  // the node's specification differs from the cluster's
	ExitTaken  = "exits name"      // a live node already has this name
	ExitConfig = "exits config"
	ExitFenced = "exits fenced" // the warden killed the node because its lease ran out
)
