package witness

// State is a snapshot of one session: its record, its node, and the witnesses.
type State struct {
	Record  Record
	Session Session
	Nodes   [4]Node // the first is the owner's next process
}

// Record is the record node.n1 in the store.
type Record struct {
	Named    Set   // the witnesses
	Before   Set   // the witnesses of the previous revision; only for LosesWrite
	Age      Ticks // time since the last write
	Expiring bool  // an expiry that expects this revision is under way
	Expired  bool
}

// Phase says how far a session is, for its own node.
type Phase uint8

// Phases.
const (
	Unborn  Phase = iota
	Adopted       // the node has read its registration, but the store has acknowledged no write
	Running       // the session has a deadline
	Killed        // the process is dead. Its app may run until the deadline
	Fenced        // the deadline has passed
)

// Session is what the owner knows.
type Session struct {
	Phase Phase
	Left  Ticks // time until the deadline. The app runs while this is above zero
	Acked Ticks // time since the last acknowledged renewal was sent
	Pulse Ticks // time since the last pulse was sent

	Needed   Set  // the witnesses of all writes since the last acknowledged one
	Unnamed  bool // one of these writes names nobody
	Base     Set  // the witnesses of the last acknowledged write; only for ForgetsGivenUp
	Outdated bool // the record has a newer revision than the owner knows
	Refused  bool // the store has refused a renewal that expected the known revision

	Write Write // the renewal without an answer
	Late  Write // the last renewal that was given up, if the store may still accept it
}

// Write is a renewal.
type Write struct {
	Stage Stage
	Named Set
	Age   Ticks // time since it was sent
}

// Stage says how far a renewal is.
type Stage uint8

// Stages.
const (
	NoWrite Stage = iota
	Sent
	Accepted // the acknowledgement is under way
	Rejected // the refusal is under way
)

// Node is a node that can be a witness.
type Node struct {
	Quiet   Ticks // time since the record has changed, or this process has started or answered
	Expires bool  // this process has sent an expiry, or has read that the session is expired
	Answer  Ticks // the answer under way would leave this time until the deadline; 0: none that matters
	Granted Ticks // the same for the latest answer that the owner has
}

// Runs reports whether the app may run.
func (s *State) Runs() bool { return s.Session.Left > 0 }
