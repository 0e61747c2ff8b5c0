package lease

import "fmt"

// ID is one of the two nodes.
type ID uint8

func (id ID) String() string { return fmt.Sprintf("n%d", id+1) }

func (id ID) other() ID { return 1 - id }

// Ticks counts steps of the clock.
type Ticks uint8

// State is one moment of the two nodes and of the store.
type State struct {
	Nodes [2]Node
	Owner Owner // what the record app.APP says
	Left  Budget
}

// Budget says how much may still go wrong.
type Budget struct {
	Faults uint8 // a node process is killed or stands still
	Slow   uint8 // a request is slow, or its sender does not wait for the answer
}

// Owner is who may run the app.
type Owner uint8

// Nobody may run the app. For a node, see ID.owner.
const Nobody Owner = 0

func (id ID) owner() Owner { return Owner(id) + 1 }

// Revision relates a revision that a node remembers to the record in the store.
type Revision uint8

// Revisions.
const (
	None     Revision = iota // the node remembers no revision
	Latest                   // the record was not written since
	Outdated                 // the record was written since
)

// outdate says that the record was written.
func (r *Revision) outdate() {
	if *r == Latest {
		*r = Outdated
	}
}

// Node is one node and its record in the store.
type Node struct {
	Live bool // the record node.NODE says that the session is live

	Mode    Mode
	App     Revision // of the claim by which the app runs. None: it does not run
	Session Revision // of its own record
	Age     Ticks    // since it sent the last renewal that was accepted; above Fence: no valid session
	Seen    View
	Cleanup Ticks // until the cleanup of its last instance has ended
	ResetIn Ticks // until the watchdog ends an app that has survived its kill; 0: there is no such app

	Request Kind // under way to the store
	Answer  Answer
	SentAgo Ticks // since the sending of a registration or renewal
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

// View is what a node knows about the records since it read them last.
type View struct {
	Owner    Owner
	OwnerRev Revision
	Live     bool     // the session of the other node is live
	Session  Revision // of the other node's record
	Age      Ticks    // since the node saw that revision first
}

// tidy forgets what can't matter any more, so that states that have the same future
// are the same state.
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
