// Package candidate (not for users) decides which of several processes runs a singleton. A singleton is a command of
// "regent run", or a function in Go: of package manager/singleton, or of a regent.Cluster with Conn. Each such process is a candidate.
//
// Candidates need no configuration, no disk and no node. They share one record in the store, which is both
// the lease and the claim. docs/dev/singleton.md has the rules, and says why they are safe.
package candidate

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
)

// Record is the value of the key singleton.NAME. Tools cut long values, so the fields that operators read
// come first.
type Record struct {
	Owner node.Name           `json:"owner"` // empty: free
	Epoch policy.Epoch        `json:"epoch"` // of the last claim
	Since policy.Time         `json:"since"` // the last claim or release; for display only
	Name  policy.App          `json:"name"`
	V     policy.VersionField `json:"v"`

	// Bucket is the identity of the bucket that the writer meant. In any other bucket, the record proves nothing.
	Bucket  policy.Identity `json:"bucket"`
	Term    Term            `json:"term,omitempty"` // that the writer knew when it claimed or renewed
	Claim   policy.Nonce    `json:"claim"`          // random, new for each claim
	Process policy.Nonce    `json:"process"`        // the candidate that made the last claim
	TTL     policy.Duration `json:"ttl"`            // that candidate's lease
	Command string          `json:"command"`        // a hash of its command
	Ran     policy.Duration `json:"ran"`            // the time from the start of that candidate until this write

	Last     Result          `json:"last,omitzero"`      // how the last claim ended; unset if it has started nothing
	Window   policy.Duration `json:"window,omitempty"`   // Job.Window of the last claim
	Failures int             `json:"failures,omitempty"` // failed runs of a job in a row

	// The remaining fields give no right to run. They are for people, the events and the start type.
	From     node.Name    `json:"from,omitempty"` // the owner before a failover
	Standbys []Standby    `json:"standbys,omitempty"`
	Death    policy.Death `json:"death,omitzero"`   // of the last owner, until a start reports it
	Crashes  crashes      `json:"crashes,omitzero"` // of a service, before the last claim

	// An older candidate copies these fields into its own claim. So they name the commands that they are about.
	NewCommand string            `json:"new_command,omitempty"` // equals Command if that candidate has Config.NewCommand
	Program    ownProgram        `json:"program,omitzero"`
	Commands   map[string]string `json:"commands,omitempty"` // hash → text, while the candidates have different commands

	Extra policy.Extra `json:"-"`
}

// ownProgram names the program of the claim with this epoch.
type ownProgram struct {
	Name  string       `json:"name,omitempty"` // empty: a function in Go
	Epoch policy.Epoch `json:"epoch"`

	// Only a replica writes the rest.
	Self     string          `json:"self,omitempty"` // the field Self of its program
	Replica  ReplicaID       `json:"replica,omitzero"`
	Schedule policy.Schedule `json:"schedule,omitzero"`
	Last     Returned        `json:"last,omitzero"` // a claim of a replica keeps it
}

// program returns the program of the last claim. It is empty if that candidate has not named one.
func (r *Record) program() ownProgram {
	if r.Program.Epoch != r.Epoch {
		return ownProgram{}
	}
	return r.Program
}

// Term names a time in which the store has certainly lost no write: one run of a single server, or the time of one
// leader. It is empty if the store syncs every write, or if the candidate can't tell.
type Term string

// Standby is a candidate that the owner has heard recently.
type Standby struct {
	Node     node.Name `json:"node"`
	Priority int       `json:"priority,omitempty"`
	Command  string    `json:"command,omitempty"` // a hash; empty: that of the owner
	Refused  bool      `json:"refused,omitempty"`
}

// Result says how a run has ended.
type Result struct {
	Node    node.Name `json:"node"`
	Outcome Outcome   `json:"outcome"`
	Text    string    `json:"text"` // continues the words "the command"

	Requested bool `json:"requested,omitempty"` // somebody has asked for the end
}

// Outcome is the kind of a Result.
type Outcome string

// The outcomes of a run.
const (
	Succeeded Outcome = "succeeded"
	Failed    Outcome = "failed"
	Killed    Outcome = "killed" // the candidate has died or lost its lease, so the work is not finished

	Interrupted Outcome = "interrupted" // SIGTERM has ended the command, so the work is not finished
)

func (o Outcome) finishesJob() bool { return o == Succeeded || o == Failed }

// Stored is the key of a singleton at one revision.
type Stored struct {
	Rev    policy.Revision // 0: the key does not exist
	Record *Record         // nil if the key does not exist, was deleted, or can't be read
	Newer  bool            // only a newer version of regent may change the key

	// Age is the time since the write, by the clock of the NATS server. It never gives a right to run.
	Age time.Duration

	// Only a list of all singletons has the rest. It is for people.
	Written   policy.Time
	Forgotten bool // by "regent forget", since the write
	Missing   *Missing
	Job       *job.Record // of a replica's job
}

// Overdue reports whether the owner seems to have stopped renewing its lease.
func (s Stored) Overdue() bool {
	return s.Record != nil && s.Record.Owner != "" && s.Age > time.Duration(s.Record.TTL)
}

// Active reports whether an owner seems to run the singleton.
func (s Stored) Active() bool { return s.Record != nil && s.Record.Owner != "" && !s.Overdue() }

// released returns the record without an owner. All processes of the claim must be gone.
func (r Record) released(result Result, now policy.Time) Record {
	r.Owner, r.Last, r.Since, r.Standbys, r.Commands = "", result, now, nil, nil
	if result.Outcome == Failed {
		r.Failures++
	}
	return r
}

// Certify returns the record that a warden writes when the command is gone, and its candidate is dead or frozen.
// For a frozen candidate, death has no Proof. Certify returns false if the record is free, or belongs to somebody else by now.
func Certify(s Stored, result Result, death policy.Death) (Record, bool) {
	if s.Record == nil || s.Record.Owner == "" || s.Record.Process != death.Process {
		return Record{}, false
	}
	death.Session = policy.Session(s.Record.Claim)
	r := s.Record.released(result, death.At)
	if death.Proof != "" {
		r.Death = death
	}
	return r, true
}
