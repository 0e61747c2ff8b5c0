package status

import (
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/trouble"
)

// Remark is the form in which a trouble travels that a node has noticed on its own machine. Only the kinds Adopting, Stray and
// ForeignMount affect decisions: they delay claims. ForeignMount also delays restarts, and the runs of a job.
// A node has at most one remark of each kind for an app.
type Remark struct {
	App    policy.App   `json:"app"` // empty: the remark is about no app
	Kind   trouble.Kind `json:"kind"`
	Text   string       `json:"text"`             // the cause, and after the first full stop the way out; it quotes no secret
	Advice string       `json:"advice,omitempty"` // the way out alone
	Time   policy.Time  `json:"time"`
}

// RemarkOf returns the remark for a trouble. A trouble without a text gives a remark that withdraws the earlier one.
func RemarkOf(t trouble.Trouble, now policy.Time) Remark {
	return Remark{App: t.App, Kind: t.Kind, Text: t.Sentence(), Advice: t.Advice, Time: now}
}

// Trouble is the inverse of RemarkOf. Without Advice, the text is that of an error. Version 0.7.0 sends most remarks so.
func (r Remark) Trouble() trouble.Trouble {
	if cause, ok := strings.CutSuffix(r.Text, ". "+r.Advice); ok && r.Advice != "" {
		return trouble.Trouble{Kind: r.Kind, App: r.App, Text: cause, Advice: r.Advice}
	}
	return trouble.Quoting(r.Kind, r.Text).About(r.App)
}

// IsTrouble reports whether the remark describes the present. The others describe a past event.
func (r Remark) IsTrouble() bool { return r.Kind != trouble.Killed && r.Kind != trouble.Stopped }

// Remarks are the remarks of one node.
type Remarks []Remark

// RemarksMax keeps heartbeats small.
const RemarksMax = 64

// With returns a copy in which r replaces the app's remark of the same kind. An empty text only removes that remark.
func (all Remarks) With(r Remark) Remarks {
	same := func(old Remark) bool { return old.App == r.App && old.Kind == r.Kind }
	if i := slices.IndexFunc(all, same); i >= 0 && all[i].Text == r.Text && r.IsTrouble() {
		return all
	}
	all = slices.DeleteFunc(slices.Clone(all), same)
	if r.Text == "" {
		return all
	}
	at := slices.IndexFunc(all, func(old Remark) bool { return !old.IsTrouble() || old.Kind == trouble.DRBD })
	if r.Kind == trouble.Adopting || r.Kind == trouble.Stray || r.Kind == trouble.ForeignMount {
		at = 0
	} else if at < 0 {
		at = len(all)
	}
	return slices.Insert(all, at, r)
}

// Shown returns at most RemarksMax remarks: first the trouble, and then the newest events and notices.
func (all Remarks) Shown() Remarks {
	return append(Remarks(nil), all[:min(len(all), RemarksMax)]...)
}
