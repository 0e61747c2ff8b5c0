package appdata

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble/fault"
)

// Report is what a node tells the others about the directories of an app that it can see without a start.
type Report struct {
	State   State           `json:"state"`
	Problem string          `json:"problem,omitempty"` // only with Unfit
	Fault   fault.Fault     `json:"fault,omitempty"`   // the cause behind Problem
	IsCopy  bool            `json:"copy,omitempty"`    // all directories are the recorded data or copies of it, so Lag is known
	Lag     policy.Duration `json:"lag,omitempty"`
	Since   policy.Epoch    `json:"since,omitempty"` // the highest in the stamps, and with Fit also in the record
	Start   policy.Epoch    `json:"start,omitempty"` // the same
	Age     policy.Duration `json:"age,omitempty"`   // the highest in the stamps
	MaxLag  policy.Duration `json:"-"`               // 0: the node has looked at no directory
	Blank   int             `json:"blank,omitempty"` // counts the empty directories that the record does not know
	Late    bool            `json:"-"`               // a start may bring those, so the node waits for no node that is down

	Holder     node.Name   `json:"holder,omitempty"`     // the node with all of the data
	Holds      bool        `json:"holds,omitempty"`      // this node is the holder of a directory, and has not lost it
	Incomplete bool        `json:"incomplete,omitempty"` // only with Fit: a directory may lack the holder's latest writes
	Final      bool        `json:"final,omitempty"`      // a directory is a copy with the final stamp
	Vanished   bool        `json:"vanished,omitempty"`   // only with Unfit: the node has had the data since its boot
	Copied     policy.Time `json:"-"`                    // the earliest Found.Copied
	Accepted   bool        `json:"-"`                    // an operator has accepted the data of this node
	Chosen     bool        `json:"-"`                    // an operator has accepted that of the Holder, which may be another node

	First Content `json:"first,omitzero"` // only before the first stamp; Judge does not set it

	// Only if regent keeps the copies.
	Version Version    `json:"version,omitzero"`
	Behind  bool       `json:"behind,omitempty"` // this node is the holder, but its data is older than the record
	Copy    CopyReport `json:"copying,omitzero"` // Judge sets only Made, Instant and Origin
}

// State says whether the record lets the app start on a node. It is empty if the node knows of no directory.
type State string

// The states.
const (
	Pending State = "pending" // the node has not looked yet
	Fit     State = "fit"
	Unfit   State = "unfit"
)

// Judge reports on the directories of a node.
func Judge(r Record, self node.Name, found []Found) Report {
	// What a former owner has left is an instant too.
	isBlurred := slices.ContainsFunc(found, func(f Found) bool { return !f.IsBlank() && !f.Stamp.Instant && f.Stamp.Node != self })
	r, found = AsSeen(r, found)
	report := Report{State: Fit, IsCopy: true}
	for _, f := range found {
		if _, known := r.Dirs[f.Name]; !known && (f.IsBlank() || f.HasLostItsFiles()) && r.Accepted == "" {
			report.Blank, report.Late = report.Blank+1, f.Late && f.IsBlank()
		}
		if f.Late && f.IsBlank() { // only the start can judge it
			report.IsCopy = false
			continue
		}
		if err := r.refusal(self, f); err != nil && report.State == Fit {
			report.State, report.Problem, report.Fault = Unfit, err.Error(), fault.Of(err)
		}
		lag, isCopy := r.lag(f)
		report.IsCopy, report.Lag = report.IsCopy && isCopy, max(report.Lag, policy.Duration(lag))
		report.Since, report.Start = max(report.Since, f.Stamp.Since), max(report.Start, f.Stamp.Start)
		report.Age, report.MaxLag = max(report.Age, f.Stamp.Age), policy.Duration(f.MaxLag)
		if f.Kept && isCopy {
			report.Version = Sum(report.Version, Version{f.Stamp.Start, f.Stamp.Age})
			report.Copy.Made = max(report.Copy.Made, f.Stamp.Time)
			report.Copy.Origin = r.originOf(self, f)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Dirs)) {
		if last := r.Dirs[name]; report.State == Fit {
			report.Since, report.Start = max(report.Since, last.Since), max(report.Start, last.Start)
		}
	}
	report.Copy.Instant = report.Copy.Made != 0 && !isBlurred
	return report.withHolder(r, self, found)
}

// withHolder adds who has all of the data. If the directories differ in that, an incomplete one counts.
func (r Report) withHolder(record Record, self node.Name, found []Found) Report {
	if record.Accepted != "" {
		r.Holder, r.Accepted = record.Accepted, record.Accepted == self
		r.Chosen = true
		return r
	}
	for _, name := range slices.Sorted(maps.Keys(record.Dirs)) { // for those that only a start can find
		r.Holder = record.Dirs[name].Node
	}
	for i, f := range found {
		if i == 0 || f.Copied < r.Copied {
			r.Copied = f.Copied
		}
		r.Holds = r.Holds || record.mayHold(self, f)
		r.Behind = r.Behind || record.isBehind(self, f)
		r.Final = r.Final || record.hasFinalStamp(f) && !f.Original
		if !r.Incomplete {
			r.Holder = cmp.Or(record.holder(f), r.Holder)
			r.Incomplete = r.State == Fit && record.isIncomplete(self, f)
		}
	}
	return r
}

// Peer is another node of the app's list. Its Report is empty while it is down.
type Peer struct {
	Node node.Name
	Report
}

// Outdates reports whether r proves that the data of this node is old. It has had a later owner than all that this node knows of,
// or it is too far ahead, or only it has a stamp.
func (r Report) Outdates(own Report) bool {
	ahead := own.MaxLag > 0 && own.Since <= r.Start && (r.Age-own.Age > own.MaxLag || own.Age == 0 && r.Age > 0)
	return r.State == Fit && (r.Since > own.Start || ahead)
}

// Among returns whether a node may take the app, and if not, why not. The other nodes count where the record can't tell:
// before the first start, and after the store was lost or set back. They also count for a holder that is behind the record.
func (r Report) Among(peers []Peer) (State, string) {
	if r.State != Fit {
		return r.State, r.Problem
	}
	for _, p := range peers {
		if p.Outdates(r) {
			return Unfit, fmt.Sprintf("%s has newer data", p.Node)
		} else if p.Supersedes(r) {
			return Unfit, fmt.Sprintf("its data has gone back in time, as after a snapshot, and %s has newer data", p.Node)
		} else if p.State == Fit && p.Blank < r.Blank {
			return Unfit, fmt.Sprintf("its directory is empty, but %s has data", p.Node)
		}
	}
	state := Fit
	for _, p := range peers {
		switch {
		case r.Behind && p.State == Pending: // it may have later data
			state = Pending
		case r.Blank == 0, p.State == Fit:
		case p.State == Pending:
			state = Pending
		case !r.Late:
			return Unfit, fmt.Sprintf("its directory is empty, and %s can't tell whether it has data", p.Node)
		}
	}
	if state == Fit && r.First.Known {
		return r.amongFirst(peers)
	}
	return state, ""
}
