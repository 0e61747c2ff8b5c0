package candidate

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Missing says that a job of cron has not run, because a machine lacks its program. That machine makes no claim, or
// the machines that have the program would skip the job. No candidate reads it.
type Missing struct {
	Name  policy.App          `json:"name"`
	Node  node.Name           `json:"node"`
	At    policy.Time         `json:"at"`
	Text  string              `json:"text"`
	After policy.Nonce        `json:"after"` // the last claim at that time; any other claim ends the failure
	V     policy.VersionField `json:"v"`
}

// LastClaim is empty if the singleton has never run.
func (s Stored) LastClaim() policy.Nonce {
	if s.Record == nil {
		return ""
	}
	return s.Record.Claim
}

// Skips reports whether a new candidate with Job.Skip would leave this tick to another one.
func (j Job) Skips(s Stored) bool {
	r := s.Record
	return s.Active() || r != nil && (r.Owner != "" || r.Last.Outcome != "") && s.Age+time.Duration(r.Ran) <= j.Waited+j.window(r)
}

func (s Stored) lacksProgram() bool {
	return s.Missing != nil && s.Missing.After == s.LastClaim() && !s.Active()
}

func describeMissing(s Stored) status.App {
	m := s.Missing
	r := Record{Name: m.Name, Since: m.At, Last: Result{Node: m.Node, Text: "could not start: " + m.Text}}
	if s.Record != nil {
		r.Epoch = s.Record.Epoch
	}
	return describe(Stored{Record: &r}, m.At)
}
