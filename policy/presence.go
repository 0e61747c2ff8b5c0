package policy

// Presence says what others have done to a started unit through systemd. Each value replaces the last, so a reader may miss some.
type Presence struct {
	Outage   Outage
	PID      int // of the unit's main process, when it last ran
	Restarts int // how often the unit has come back from a new start
}

// Outage says why a started unit does not run, or is about to stop.
type Outage int

// The outages.
const (
	NoOutage   Outage = iota
	Restarting        // systemd starts the unit again by itself
	Stopped           // it waits for a start, as in the upgrade of its package
)
