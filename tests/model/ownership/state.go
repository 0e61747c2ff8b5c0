package ownership

import "fmt"

// maxNodes is how many nodes a state has room for.
const maxNodes = 3

// ID identifies a node. A lower ID means a higher priority, so node 0 is the best place to run the app.
type ID uint8

func (id ID) String() string { return fmt.Sprintf("n%d", id+1) }

// Session numbers the sessions of one node in the order in which they were registered.
// It stands for the session's UUID and for the revision that registered it. 0 is no
// session.
type Session uint8

// State is a snapshot of the whole cluster.
type State struct {
	Nodes       [maxNodes]Node
	App         Record
	TimeoutOver bool // the failover timeout of the owner in the record has passed
	Left        Budget
	Broken      Rule // a rule that a step has broken
}

// Budget limits the number of faults and commands that may still happen.
type Budget struct {
	Faults uint8 // crashes, freezes, failures and lost permissions
	Slow   uint8 // requests or answers that are slow or lost
	Starts uint8 // start commands
	Stops  uint8 // stop commands
	Closes uint8 // commands to shut a node down
}

// Node is one node and everything that belongs to it.
type Node struct {
	SessionRecord SessionRecord // the node's record in the store
	Process       Process
	Former        Former  // what a former node process has left behind
	Late          Request // an unanswered request that its sender has given up; the store may still apply it
}

// SessionRecord is the record node.NODE, with the node's latest session.
type SessionRecord struct {
	Session Session
	State   SessionState
}

// SessionState says what is known about a session.
type SessionState uint8

// States of a session.
const (
	Absent SessionState = iota
	Live
	Lapsed // the record says live, but the deadline has passed and the apps were killed
	Ended  // the record says closed, expired or dead
)

// live reports whether the record says that the session is live.
func (c *SessionRecord) live() bool { return c.State == Live || c.State == Lapsed }

// Process is a node process and its memory. All of this is lost when the process is killed.
type Process struct {
	Phase   Phase
	Session Session // the current session
	Fenced  bool    // the node has killed its app, and then given up the session in its record
	Warden  bool    // the node's warden is alive

	App     Right // the claim under which the app runs here
	Claim   Claim
	First   bool    // this node's claim was the first since the start command
	Request Request // in flight to the store
	Answer  Right   // the store has accepted the node's claim, and the answer is in flight

	Started bool // somebody started the app here
	Failed  bool // the app could not be started here
	Banned  bool // the app has no permission to run here
	Start   Call // a start that has to be written into the app's record
	Stop    bool // a stop that has to be written into the app's record
	Skips   Set  // nodes that this node no longer waits for, because it saw their sessions end

	Asked bool // the store accepted the takeover request; used only by the flaw StartsOnAsk
}

// Phase is what a node is doing.
type Phase uint8

// Phases of a node.
const (
	Down Phase = iota
	Up
	Closing // the node is shutting down gracefully
)

// Right says whether an instance, or a permission to start one, belongs to the latest claim or to an
// earlier claim. The model uses it in place of epochs.
type Right uint8

// Rights.
const (
	None     Right = iota
	Current        // belongs to the latest claim
	Outdated       // belongs to an earlier claim
)

// Claim is what a node believes about its ownership of the app.
type Claim uint8

// States of a claim.
const (
	NoClaim  Claim = iota
	Owns           // the node may run and restart the app
	GaveUp         // the node will not run the app again under this claim, and must release it
	Finished       // like GaveUp, but the app ended by itself, so no other node may start it
)

// Call is a pending start command.
type Call uint8

// Kinds of calls.
const (
	NoCall     Call = iota
	StartHere       // the app was not started on this node before
	StartAgain      // the app was started here before; the node waits for no better node
)

// Former is what a node process has left behind when it was killed.
type Former struct {
	Session Session // the session of the killed process
	App     Right
	Warden  bool
	Proof   Proof
}

// Proof is the progress of the proof of death of a former node process.
type Proof uint8

// Stages of a proof.
const (
	Open      Proof = iota
	Gone            // all its processes were killed and are confirmed dead
	Certified       // the proof of death is under way to the store
)

// Record is the record app.APP.
type Record struct {
	Owner Slot
	Next  Slot // the node that asked to take over
	Want  Want
	First Wait

	// The real record does not have the fields below. The model needs them to check its rules.
	Ran    bool // an instance was started by the latest claim
	Exited bool // a temporary app has ended by itself and nobody has started it since
}

// Slot is a session of a node in the app's record. Session 0 is an empty slot.
type Slot struct {
	Node    ID
	Session Session
}

func (s Slot) empty() bool { return s.Session == 0 }

// Want says whether the app is meant to run.
type Want uint8

// Values of Want.
const (
	NoRecord Want = iota
	Run
	Stopped
)

// Wait says which nodes a claim has to wait for after a start.
type Wait uint8

// Values of Record.First.
const (
	Claimed       Wait = iota // the app was claimed since it was started
	WaitForBetter             // better nodes come first, even if the app was not started there yet
	Go                        // wait only for nodes on which the app is started
)

// Set is a set of nodes.
type Set uint8

func (s Set) has(id ID) bool { return s>>id&1 == 1 }
func (s *Set) add(id ID)     { *s |= 1 << id }

// slot returns the current session of a node.
func (s *State) slot(id ID) Slot { return Slot{id, s.Nodes[id].Process.Session} }

// owns reports whether the app's record names the present session of a node as the owner.
func (s *State) owns(id ID) bool {
	return !s.App.Owner.empty() && s.App.Owner == s.slot(id)
}

// isNext reports whether the present session of a node has asked to take over.
func (s *State) isNext(id ID) bool {
	return !s.App.Next.empty() && s.App.Next == s.slot(id)
}
