package lease

import "fmt"

// ID is one of the two nodes.
type ID uint8

func (id ID) String() string { return fmt.Sprintf("n%d", id+1) }

func (id ID) other() ID { return 1 - id }

// Ticks counts steps of the clock.
type Ticks uint8

// State is a snapshot of the two nodes and of the store.
type State struct {
	Nodes [2]Node
	Owner Owner // the owner according to the record app.APP
	Left  Budget
}

// Budget limits the number of faults that may still happen.
type Budget struct {
	Faults uint8 // a node process is killed or stands still
	Slow   uint8 // a request is slow, or its sender does not wait for the answer
}

// Owner identifies the node that may run the app.
type Owner uint8

// Nobody means that the app has no owner. ID.owner returns the Owner value of a node.
const Nobody Owner = 0

func (id ID) owner() Owner { return Owner(id) + 1 }

// Revision says whether the revision that a node remembers is still the record's latest.
type Revision uint8

// Revisions.
const (
	None     Revision = iota // the node remembers no revision
	Latest                   // the remembered revision is still current
	Outdated                 // the record has a newer revision
)

// outdate marks the revision as outdated after a write to the record.
func (r *Revision) outdate() {
	if *r == Latest {
		*r = Outdated
	}
}

// Node is one node and its record in the store.
type Node struct {
	Live bool // the record node.NODE says that the session is live

	Mode    Mode
	App     Revision // revision of the claim under which the app runs; None if the app does not run
	Session Revision // revision of the node's own session record
	Age     Ticks    // time since the node sent its last accepted renewal; above Fence the session is invalid
	Seen    View
	Cleanup Ticks // time until the cleanup of the last instance ends
	ResetIn Ticks // time until the watchdog ends an app that survived SIGKILL; 0 if there is none

	Request Kind // the request in flight to the store
	Answer  Answer
	SentAgo Ticks // time since the node sent its registration or renewal
	Late    Kind  // the last request that was given up, if the store may still accept it
}

// Mode says whether the node process runs.
type Mode uint8

// Modes.
const (
	Up Mode = iota
	Paused
	Down
)

// View is what a node saw when it last read the records.
type View struct {
	Owner    Owner
	OwnerRev Revision
	Live     bool     // the session of the other node is live
	Session  Revision // revision of the other node's session record
	Age      Ticks    // time since the node first saw that revision
}

// tidy clears fields that no longer matter, so that equivalent states compare equal.
func (s *State) tidy() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if !n.Seen.Live {
			n.Seen.Session, n.Seen.Age = None, 0
		}
		if n.Request != Renew && (n.Answer.Rev == None || n.Answer.Kind == Claim) {
			n.SentAgo = 0
		}
	}
}
