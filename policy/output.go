package policy

import (
	"time"

	"github.com/regent/regent/policy/node"
)

// Line is one line of an app's output.
type Line struct {
	Time   time.Time `json:"time"` // when the node read the line
	App    App       `json:"app"`
	Node   node.Name `json:"node"`
	Epoch  Epoch     `json:"epoch"`
	Stream string    `json:"stream"` // "stdout", "stderr", "regent" for a note about dropped lines, or the mark of a run
	Text   string    `json:"line"`   // any bytes except a newline

	// Deprecated: Use Stream. Stderr is set only for manager.Options.Output.
	Stderr bool `json:"-"`
}

// The streams of the lines that mark the run of a job.
const (
	StreamBegin = "begin"
	StreamRetry = "retry" // a try has failed, and another one follows
	StreamEnd   = "end"
)

// LogQuery selects lines from the log that one node keeps for an app.
type LogQuery struct {
	From  int64     `json:"from,omitempty"` // the field Next of the previous page; 0: the oldest line
	Tail  *int      `json:"tail,omitempty"` // replaces From: begin this many lines before the end
	Since time.Time `json:"since,omitzero"` // leave out older lines
}

// LogPage is a part of a log. More lines follow if Next is less than End, even if Lines is empty.
type LogPage struct {
	Lines   []Line `json:"lines"`
	Next    int64  `json:"next"`
	End     int64  `json:"end"`
	Warning string `json:"warning,omitempty"` // why lines are missing
}
