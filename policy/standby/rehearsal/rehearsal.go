// Package rehearsal (not for users) has the rules of "regent rehearse": which standbys may be tried, and whether one has passed.
//
// The app's owner leads the rehearsal of one standby. It moves the app there, watches it, and takes it back. So the app returns
// even if the command is killed. policy/machine/rehearsal.go makes a failure cheap, and manager/internal/app/standbys does the work.
package rehearsal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// Request asks a node for one step of a rehearsal. It names no address and no path: each node takes those from its own files.
type Request struct {
	Step    Step      `json:"step"`
	On      node.Name `json:"on,omitempty"`      // the standby; for Plan, empty means all
	Drained bool      `json:"drained,omitempty"` // the standby may be drained
	Why     string    `json:"why,omitempty"`     // for Fail
	Token   string    `json:"token,omitempty"`   // for Mark: names the mark that the owner has put into its data
}

// Step says what a Request asks for.
type Step string

// A command sends the first two steps to the owner. The owner sends the others.
const (
	Plan    Step = "plan"    // the reply is a Report
	Run     Step = "run"     // the reply is a Report with one row
	Inspect Step = "inspect" // the reply is an Inspection
	Mark    Step = "mark"    // the standby looks for the owner's mark, and answers with its own. The reply is an Inspection with Copy
	Start   Step = "start"   // a takeover, with the app on trial
	Fail    Step = "fail"    // the standby marks the app as failed there
	Connect Step = "connect" // the reply is a Connections
)

// TokenSize is the number of hexadecimal digits in a token.
const TokenSize = 32

// Check returns an error if the request is invalid.
func (r Request) Check() error {
	switch {
	case !slices.Contains([]Step{Plan, Run, Inspect, Mark, Start, Fail, Connect}, r.Step):
		return errors.New(`field "rehearse.step" must be "plan", "run", "inspect", "mark", "start", "fail" or "connect"`)
	case r.Step == Mark && (len(r.Token) != TokenSize || strings.Trim(r.Token, "0123456789abcdef") != ""):
		return fmt.Errorf(`field "rehearse.token" must have %d hexadecimal digits in lower case`, TokenSize)
	case r.Step == Fail && r.Why == "":
		return errors.New(`field "rehearse.why" is missing`)
	case r.Step == Run && r.On == "":
		return errors.New(`field "rehearse.on" is missing`)
	case r.On == "":
		return nil
	}
	_, err := node.Parse(string(r.On))
	return err
}

// Summary describes the request for the history. It is empty if the step moves nothing.
func (r Request) Summary() string {
	return map[Step]string{Run: "rehearse on " + string(r.On), Start: "takeover for a rehearsal", Fail: "mark as failed after a rehearsal"}[r.Step]
}

// Inspection is what a standby finds about a group just before its rehearsal.
type Inspection struct {
	Problem string       `json:"problem,omitempty"` // why the start would fail
	Copy    string       `json:"copy,omitempty"`    // a directory that lacks the owner's mark
	Checked []policy.App `json:"checked,omitempty"` // the members that have a health check there
}

// Connections has one attempt for each endpoint of each member of a group.
type Connections struct {
	Apps map[policy.App][]standby.Port `json:"apps"`
}

// Report is the result of a rehearsal, or its plan.
type Report struct {
	Schema int        `json:"schema"`
	App    policy.App `json:"app"`
	Home   node.Name  `json:"home"` // where the app began
	Rows   []Row      `json:"rows"`
	Astray string     `json:"astray,omitempty"` // why the app does not run at home again
}

// Row is about one standby.
type Row struct {
	Node     node.Name `json:"node"`
	Result   Result    `json:"result"`
	GapMS    int64     `json:"gap_ms"`    // until the app was healthy there; after a failure, until it was healthy at home
	ReturnMS int64     `json:"return_ms"` // the second gap of a standby that has passed
	Cause    string    `json:"cause,omitempty"`
	Reached  []string  `json:"reached,omitempty"`  // the endpoints to which another node has connected
	Untested []string  `json:"untested,omitempty"` // those that no node has ever reached
	Notes    []string  `json:"notes,omitempty"`
}

// Result says what has become of a standby.
type Result string

// The results.
const (
	Planned     Result = "planned"
	Passed      Result = "passed"
	Failed      Result = "failed"
	Skipped     Result = "skipped"     // the app was not started there
	Interrupted Result = "interrupted" // the rehearsal was ended before it had a result
)

// Text returns the cause and all notes of a row.
func (r Row) Text() string {
	all := []string{r.Cause}
	if len(r.Reached) > 0 {
		all = append(all, "another node has connected to "+strings.Join(r.Reached, ", "))
	}
	if len(r.Untested) > 0 {
		all = append(all, strings.Join(r.Untested, ", ")+" was not tested, because no other node has ever reached it")
	}
	return strings.Join(slices.DeleteFunc(append(all, r.Notes...), func(s string) bool { return s == "" }), "; ")
}

// With returns the nodes that have this result.
func (r Report) With(result Result) (nodes []node.Name) {
	for _, row := range r.Rows {
		if row.Result == result {
			nodes = append(nodes, row.Node)
		}
	}
	return nodes
}

// Shortfall says why the report does not prove all its standbys, or returns "".
func (r Report) Shortfall() string {
	var all []string
	if failed := len(r.With(Failed)); failed > 0 {
		all = append(all, fmt.Sprintf("%d failed", failed))
	}
	if open := len(r.With(Skipped)) + len(r.With(Interrupted)); open > 0 {
		all = append(all, fmt.Sprintf("%d not rehearsed", open))
	}
	if len(all) == 0 {
		return r.Astray
	}
	return cmp.Or(r.Astray, fmt.Sprintf("not all standbys of %s are proved: %s", r.App, strings.Join(all, ", ")))
}
