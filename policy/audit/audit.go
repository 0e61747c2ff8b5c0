// Package audit (not for users) defines the events of a cluster's history. It searches them for things that must never
// happen, such as two instances of one app at once.
//
// Each node process numbers its events. So Check knows which events are missing, and draws no conclusions
// from their absence. It does not see a process that nobody has recorded.
//
// Only the names in the API of package manager are meant for users.
package audit

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// FindingKind says which guarantee was violated.
type FindingKind string

// The kinds of findings.
const (
	Overlap      FindingKind = "overlap"       // two instances at once
	TwoClaims    FindingKind = "double_owner"  // one epoch, given to two claims
	WentBack     FindingKind = "epoch_back"    // a lower epoch after a higher one
	WithoutClaim FindingKind = "without_claim" // an instance that its node had not claimed
	AfterEnd     FindingKind = "after_end"     // a claim or an instance after the end of its session
	Alarm        FindingKind = "alarm"         // a node has raised the alarm itself
)

// Finding is one violation, with its evidence.
type Finding struct {
	Kind     FindingKind      `json:"kind"`
	App      policy.App       `json:"app"`
	Text     string           `json:"text"`
	Exact    bool             `json:"exact"` // false: the finding relies on wall clocks
	Evidence []Event          `json:"events"`
	Records  []RecordEvidence `json:"records"`
}

// RecordEvidence is the part of an app's record that a Finding shows as evidence.
type RecordEvidence struct {
	Key     string          `json:"key"`
	Rev     policy.Revision `json:"revision"`
	Owner   node.Name       `json:"owner"`
	Session policy.Session  `json:"session"`
	Epoch   policy.Epoch    `json:"epoch"`
	Nonce   policy.Nonce    `json:"nonce"`
	High    policy.Epoch    `json:"high"`
}

func revisionOf(r policy.Record) RecordEvidence {
	owner := r.App.Owner
	return RecordEvidence{r.Key.String(), r.Rev, owner.Node, owner.Session, owner.Epoch, owner.Nonce, r.App.High}
}

// Gap describes cases that Check could not verify.
type Gap struct {
	Count int    `json:"count"`
	Text  string `json:"text"`
}

// Options are the options of Check.
type Options struct {
	// Skew is the largest possible difference between the wall clocks of two hosts. It must not be
	// negative.
	Skew time.Duration
	// Middle is true if the first events are missing: the history was trimmed, or only a part was read.
	Middle bool
	// Partial is true if the events come from the files of some nodes. Any event may be missing.
	Partial bool
}

// Report is the result of Check.
type Report struct {
	Events      int       `json:"events"` // duplicates are not counted
	First       uint64    `json:"first"`  // sequence number of the first event
	Last        uint64    `json:"last"`
	From, To    time.Time `json:"-"`     // by the clocks of the nodes that wrote the events
	Processes   int       `json:"lives"` // node processes that wrote events
	Apps        int       `json:"apps"`
	Claims      int       `json:"claims"`
	Instances   int       `json:"instances"`
	Running     int       `json:"running"` // apps whose latest instance has no recorded end
	Records     int       `json:"records"` // revisions of app records
	Successions `json:"successions"`
	Findings    []Finding `json:"findings"`
	Gaps        []Gap     `json:"not_judged"`
}

// Successions counts pairs of consecutive instances of an app. The pairs are grouped by the kind of
// evidence that the first instance had ended.
type Successions struct {
	Exact     int `json:"exact"`       // the events come from the same process or clock
	TimeOfDay int `json:"time_of_day"` // compared by wall clock, which misses overlaps shorter than Skew
	Unjudged  int `json:"unjudged"`    // neither the end of the first instance nor that of its session is recorded
}

// Check searches a history for violations. Events and records may be in any order and may be repeated.
func Check(events []Event, records []policy.Record, opts Options) Report {
	h := newHistory(events, opts)
	h.checkRecords(records)
	for _, a := range h.apps {
		h.checkClaims(a)
		h.checkStarts(a)
		h.checkOverlaps(a)
	}
	for _, e := range h.alarms {
		h.find(Alarm, e.App, byClock, []*Event{e}, "%s raised the alarm: %s", cmp.Or(e.By, e.Node, "somebody"), cmp.Or(e.Detail, string(e.App)))
	}
	return h.report
}

// find reports a violation.
func (h *history) find(kind FindingKind, app policy.App, o order, evidence []*Event, format string, args ...any) {
	f := Finding{Kind: kind, App: app, Exact: o != byTimeOfDay, Text: fmt.Sprintf(format, args...), Records: []RecordEvidence{}}
	for _, e := range evidence {
		f.Evidence = append(f.Evidence, *e)
	}
	h.report.Findings = append(h.report.Findings, f)
}

// gap reports n cases that the audit could not check, with their description.
func (h *history) gap(n int, text string) {
	if i := slices.IndexFunc(h.report.Gaps, func(g Gap) bool { return g.Text == text }); i >= 0 {
		h.report.Gaps[i].Count += n
	} else if n != 0 {
		h.report.Gaps = append(h.report.Gaps, Gap{Text: text, Count: n})
	}
}
