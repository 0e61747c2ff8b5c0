package candidate

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// Config describes one candidate.
type Config struct {
	Name     policy.App
	Self     node.Name
	Process  policy.Nonce // new for each candidate
	Command  string       // candidates of one name must have the same command, unless one has NewCommand
	Program  string       // of Command, without arguments; empty: a function in Go
	Priority int          // the highest goes first
	Lease    policy.Lease
	Job      Job

	NewCommand bool        // this candidate and those with other commands accept each other
	Votes      func() bool // reports whether a voter would end with this candidate; may be nil

	Replica  *Replica        // nil unless the candidate belongs to a regent.Cluster
	Schedule policy.Schedule // of a replica's function; only for people
	Grace    time.Duration   // the least Warning; see SetGrace

	Clock string // two processes have the same Clock if their Time.Boot is comparable
	NewID func() string
}

// NameOf returns the name of the candidate in a process.
func NameOf(pid int, host string) node.Name { return node.Name(fmt.Sprintf("pid%d@%s", pid, host)) }

// Warning returns how long before the deadline a command can ask to be warned. The rest of the lease must
// outlast an election in the store.
func (c *Config) Warning() time.Duration { return max(c.Lease.Fence()/4, c.Grace) }

// SetGrace makes the Warning at least this long. Renewals and requests must fit into the rest of the lease.
func (c *Config) SetGrace(grace time.Duration) {
	c.Grace = grace
	rest := policy.NewLease(c.usefulLease(), 0)
	c.Lease.Renew = rest.Renew
	c.Lease.Request = rest.Request
}

// usefulLease returns the lease that would leave as much time before the Warning, if there were no Grace.
func (c *Config) usefulLease() time.Duration { return min(c.Lease.TTL, (c.Lease.TTL-c.Grace)*4/3) }

// Time is one reading of both clocks of a machine.
type Time struct {
	Boot time.Duration // since the boot, including suspend; always above 0
	Wall policy.Time   // only the time of day shows that a virtual machine was paused
}

// Input is something that has happened.
type Input interface{ input() }

// Looked answers Look.
type Looked struct {
	Error string // if set, the other fields are empty

	Stored
	Bucket     policy.Identity // read after the record
	BucketAge  time.Duration   // the time since the identity was written, by the clock of the NATS server
	Floor      policy.Epoch    // the next epoch must be higher; see policy.View.Floor
	Configured []node.Name     // if the cluster has an app with this name: the nodes of that app

	Term      Term          // read after the record
	Restarted bool          // the term has begun after the identity was written
	TermAge   time.Duration // if Restarted: the term has lasted at least this long
}

// Wrote answers Write.
type Wrote struct {
	Outcome policy.Outcome
	Rev     policy.Revision
	Error   string // why the outcome is unknown
}

// Changed is a write that the store has announced. Announcements may be lost or late.
type Changed struct{ Stored }

// Reconnected says that announcements may have been lost.
type Reconnected struct{}

// Started says that the command runs.
type Started struct{ At time.Duration }

// Returned gives the latest result of a replica's function. The record keeps it for all replicas.
type Returned struct {
	Ended policy.Time `json:"ended"`
	Error string      `json:"error,omitempty"` // empty: a success
}

// Happened is an event of a replica's job, for the history.
type Happened struct{ Event audit.Event }

// Ended says that nothing of a Start is left.
type Ended struct {
	Outcome Outcome // empty: the command could not start
	Text    string  // continues the words "the command"
	At      time.Duration

	Terminated bool // the candidate or its warden has got SIGTERM
	Requested  bool // somebody has asked for the end in another way, such as Ctrl-C
}

// Result returns what the record says about the run. A job that a reboot has cut short has not failed: a standby repeats it.
func (e Ended) Result(self node.Name) Result {
	r := Result{Node: self, Outcome: e.Outcome, Text: e.Text, Requested: (e.Requested || e.Terminated) && e.Outcome != Killed}
	if e.Outcome == Failed && e.Terminated {
		r.Outcome = Interrupted
	}
	return r
}

// Stop tells the candidate to end as soon as nothing runs. It does not stop the command.
type Stop struct {
	Failure End // if set, the candidate ends with it, and the command is killed
}

// Hello is what candidates tell one another. It is both an Input and an Action. It orders the standbys, and
// never gives a right to run.
type Hello struct {
	Node     node.Name       `json:"node"`
	Process  policy.Nonce    `json:"process"`
	Priority int             `json:"priority,omitempty"`
	Age      policy.Duration `json:"age"`            // the time since the candidate started
	Command  string          `json:"command"`        // a hash of the command
	Text     string          `json:"text,omitempty"` // the command itself; only for a candidate with another command
	Runs     bool            `json:"runs,omitempty"`
	Leaving  bool            `json:"leaving,omitempty"`

	NewCommand bool   `json:"new_command,omitempty"`
	Refused    bool   `json:"refused,omitempty"` // the sender only votes
	Shown      string `json:"shown,omitempty"`   // the command, for the status. Unlike Text, it makes no candidate of 0.2.0 end

	Replica ReplicaID `json:"replica,omitzero"`
}

// Action is something that the caller of Step must do.
type Action interface{ action() }

// Look reads the record, and then the bucket's identity. A candidate has at most one unanswered Look or Write.
type Look struct {
	Alt bool // use another server than usual
}

// Write is a compare-and-set of the record.
type Write struct {
	Record Record
	Expect policy.Revision
	Alt    bool
}

// Start starts the command. The caller must kill the command at Machine.Deadline, and report its end with Ended.
type Start struct {
	Epoch policy.Epoch
	Claim policy.Nonce
	From  node.Name // empty unless this is a failover
}

// Emit adds an event to the history.
type Emit struct{ Event audit.Event }

// Note is a line for the operator.
type Note struct {
	Text    string
	Hint    string
	Warning bool
}

// End ends the candidate. It is the last action.
type End struct {
	Reason     Reason
	Text, Hint string
}

// Reason says why a candidate ends.
type Reason string

// The reasons for the end of a candidate.
const (
	Finished  Reason = "finished"  // its own command has ended, or could not start
	Stopped   Reason = "stopped"   // it got Stop while nothing ran
	Elsewhere Reason = "elsewhere" // another candidate runs the job, or has run it
	GaveUp    Reason = "gave up"   // it can't or may not run the command
)

func (Looked) input()      {}
func (Wrote) input()       {}
func (Changed) input()     {}
func (Reconnected) input() {}
func (Started) input()     {}
func (Returned) input()    {}
func (Happened) input()    {}
func (Ended) input()       {}
func (Stop) input()        {}
func (Hello) input()       {}

func (Look) action()  {}
func (Write) action() {}
func (Start) action() {}
func (Hello) action() {}
func (Emit) action()  {}
func (Note) action()  {}
func (End) action()   {}
