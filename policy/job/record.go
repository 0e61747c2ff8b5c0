// Package job (not for users) decides when a scheduled app runs. Each due time starts at most once, and each one that does
// not succeed is reported.
//
// A job keeps its owner between runs, and all runs lie inside the owner's instance. So the rules for apps already
// forbid that two runs overlap. docs/dev/jobs.md explains the rest.
package job

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Grace is how long a due time may wait before it is overdue. Clocks may differ by as much.
const Grace = time.Minute

// Record is the value of the key job.APP. Only the job's owner writes it.
type Record struct {
	V        policy.VersionField `json:"v"`
	App      policy.App          `json:"app"`
	Bucket   policy.Identity     `json:"bucket"`   // a record in another bucket is a copy, and may be old
	Schedule string              `json:"schedule"` // the line and its zone
	Due      policy.Time         `json:"due"`      // this time and all earlier ones are used up
	Next     policy.Time         `json:"next"`     // the first due time after Due

	Run         Run         `json:"run,omitzero"`          // the run that has no result yet
	Results     []Result    `json:"results,omitempty"`     // the latest ones, oldest first
	Trouble     Result      `json:"trouble,omitzero"`      // the last bad result, until a later run succeeds or somebody resets the app
	LastSuccess policy.Time `json:"last_success,omitzero"` // when that run ended
	Untold      int         `json:"untold,omitempty"`      // the history may lack the events of this many of the last Results

	Alerts map[Outcome]policy.Time `json:"alerts,omitempty"` // when people were last told of each bad outcome, until Trouble ends

	Extra policy.Extra `json:"-"`
}

// Stored is what a read of the key job.APP finds.
type Stored struct {
	Record  *Record // nil: absent or damaged
	Damaged bool
	Rev     policy.Revision
	Bucket  policy.Identity // of the bucket that was read
}

// Run is one start of a job.
type Run struct {
	Due       policy.Time `json:"due"`
	Node      node.Name   `json:"node"`
	Began     policy.Time `json:"began,omitzero"`
	Triggered bool        `json:"triggered,omitempty"` // a command has started it, at the time Due
}

// Outcome says what has become of a due time.
type Outcome string

// The outcomes.
const (
	Succeeded   Outcome = "succeeded"
	Failed      Outcome = "failed"      // it could not start, has ended with an error, or has reached its timeout
	Interrupted Outcome = "interrupted" // it may have done nothing or everything
	Missed      Outcome = "missed"
)

// Result is the end of a run, or a row of missed times that begins with Due.
type Result struct {
	Run
	Outcome Outcome     `json:"outcome"`
	Ended   policy.Time `json:"ended"`            // when a node noted the result
	Until   policy.Time `json:"until,omitzero"`   // all due times up to this time were missed
	Status  int         `json:"status,omitempty"` // the exit status of a command
	Reason  string      `json:"reason,omitempty"`
	Tries   int         `json:"tries,omitempty"` // how often the run was started, if more than once

	Repeat   bool `json:"repeat,omitempty"`   // people were told of such an outcome within the last hour
	Recovers bool `json:"recovers,omitempty"` // a success that ends the trouble of which people were told
}

// String describes the result in a sentence, with times in UTC.
func (r Result) String() string {
	text := fmt.Sprintf("%s has %s", r.Name(), r.Outcome)
	switch {
	case r.Until > r.Due:
		text = fmt.Sprintf("the runs due from %s to %s were missed", stamp(r.Due), stamp(r.Until))
	case r.Outcome == Missed || r.Outcome == Interrupted:
		text = fmt.Sprintf("%s was %s", r.Name(), r.Outcome)
	}
	if r.Tries > 1 {
		text += fmt.Sprintf(" in try %d", r.Tries)
	}
	if r.Recovers {
		text += ", so the job works again"
	}
	if r.Reason != "" {
		text += ": " + r.Reason
	}
	return text
}

// Name names the run in a sentence, with its time in UTC.
func (r Run) Name() string {
	if r.Triggered {
		return "the run triggered at " + stamp(r.Due)
	}
	return "the run due at " + stamp(r.Due)
}

func stamp(t policy.Time) string { return t.Format(time.RFC3339) }
