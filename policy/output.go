package policy

import (
	"time"

	"github.com/regent/regent/policy/node"
)

// LineTimeFormat is the form of the time of a line, in UTC.
const LineTimeFormat = "2006-01-02T15:04:05.000Z"

// Line is one line of an app's output.
type Line struct {
	Time   time.Time `json:"time"` // when the node read the line
	App    App       `json:"app"`
	Node   node.Name `json:"node"`
	Epoch  Epoch     `json:"epoch"`
	Stream string    `json:"stream"` // "stdout", "stderr", "regent" for a note about dropped lines, the mark of a run, or an ExcerptKind
	Text   string    `json:"line"`   // any bytes except a newline
}

// The streams of the lines that mark the run of a job.
const (
	StreamBegin = "begin"
	StreamRetry = "retry" // a try has failed, and another one follows
	StreamEnd   = "end"
)

// ExcerptKind names the source of an excerpt: the little output that explains a failure, on one line.
type ExcerptKind string

// The kinds of excerpts.
const (
	ExcerptExit      ExcerptKind = "exit"       // the last instance that has ended by itself or failed, or the last run of a job
	ExcerptExitCheck ExcerptKind = "exit_check" // the check that was failing when that instance ended
	ExcerptCheck     ExcerptKind = "check"      // the check ready or health, if its last attempt has failed
	ExcerptEligible  ExcerptKind = "eligible"   // likewise
	ExcerptAnnounce  ExcerptKind = "announce"   // likewise
	ExcerptCleanup   ExcerptKind = "cleanup"    // likewise
	ExcerptStatus    ExcerptKind = "status"     // the last STATUS= message of the present instance
)

// IsOfProbe reports whether the source is a command that the node repeats.
func (k ExcerptKind) IsOfProbe() bool {
	return k == ExcerptCheck || k == ExcerptEligible || k == ExcerptAnnounce
}

// LogQuery selects lines from the log that one node keeps for an app.
type LogQuery struct {
	From  int64     `json:"from,omitempty"` // the field Next of the previous page; 0: the oldest line
	Tail  *int      `json:"tail,omitempty"` // replaces From: begin this many lines before the end
	Since time.Time `json:"since,omitzero"` // leave out older lines

	Excerpts bool `json:"excerpts,omitempty"` // replaces all other fields: return the latest excerpt of each kind
}

// LogPage is a part of a log. More lines follow if Next is less than End, even if Lines is empty.
type LogPage struct {
	Lines   []Line `json:"lines"`
	Next    int64  `json:"next"`
	End     int64  `json:"end"`
	Warning string `json:"warning,omitempty"` // why lines are missing
}
