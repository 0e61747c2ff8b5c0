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
	// Do performs a statement, except calls, wait and expect.
	Do(st Statement) error
	// Call starts a call on a node. Its result arrives as an event with the same number.
	Call(number int, st Statement, node string) error
	// Now returns the time. Pass lets time pass.
	Now() time.Duration
	Pass(d time.Duration) error
	// Events returns the events since the last time.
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
	NodeEnds   EventKind = "ends"  // Word says how
	AppStart   EventKind = "start" // its start callback is called
	AppPhase   EventKind = "phase" // a start phase; Word is its name, with the included app before it if there is one
	AppStarted EventKind = "started"
	AppFailed  EventKind = "failed" // instead of AppStarted
	AppPrep    EventKind = "prep"   // its prep_stop is called
	AppEnds    EventKind = "end"    // all its processes are gone
	Reply      EventKind = "reply"
)

// Event is something that was seen from outside.
type Event struct {
	At   time.Duration
	Kind EventKind
	Node string
	App  string
	Word string // start type, how a node ended, result of a call
	From string // the other node of a failover or takeover
	Call int
}

// How a node ended. Errors in the configuration have their own names.
const (
	Killed     = "killed"
	ExitNormal = "exits normal"
	ExitByApp  = "exits app"       // a permanent app ended
	ExitSync   = "exits mandatory" // a mandatory node is missing
	ExitDigest = "exits mismatch"  // its specification differs from that of the cluster
	ExitTaken  = "exits name"      // a live node already has this name
	ExitConfig = "exits config"
	ExitFenced = "exits fenced" // its warden killed it at its deadline
)
