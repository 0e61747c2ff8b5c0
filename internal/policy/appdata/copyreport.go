package appdata

import "github.com/regent/regent/policy"

// The rules of the copies decide when the standbys of an app with the key "copy_every" copy its data, and how long a planned move waits for that.
//
// A standby follows a [Schedule], and tells the other nodes a [CopyReport]. An owner that gives the app away leads a [Move], and asks
// for each [Round] in its heartbeats. None of them lets an app start: rule.go decides whether a copy is complete.

// CopyReport is what one node says about its copy of one app. Without the key "copy_every", it has at most Aside.
type CopyReport struct {
	Every policy.Duration `json:"every,omitempty"`
	Made  policy.Time     `json:"made,omitempty"` // when the last whole copy began, by the clock of its source; 0: the node has none

	Running bool  `json:"running,omitempty"` // a long copy is under way
	Bytes   int64 `json:"bytes,omitempty"`   // that it has received so far
	Percent int   `json:"percent,omitempty"`

	Failure Failure `json:"failure,omitempty"` // of the latest attempt
	Error   string  `json:"error,omitempty"`   // the same for people
	Rests   bool    `json:"rests,omitempty"`   // the last copy of a move has failed lately, so only a takeover command tries again
	Round   int64   `json:"round,omitempty"`   // the last one that the node has done, or has ended with Failure

	Database  Database `json:"database,omitzero"`
	Undecided bool     `json:"undecided,omitempty"` // there is a Database, but no key "database_copies"
	Waits     bool     `json:"waits,omitempty"`     // only an operator may start the app on this copy while it is incomplete

	Aside      string `json:"aside,omitempty"`       // a directory with files that were set aside
	AsideCount int    `json:"aside_count,omitempty"` // of all such directories
}

// Database is a file of a database in the data.
type Database struct {
	Kind string `json:"kind"`
	Path string `json:"path"`
}

// Failure says why a node has not got a copy.
type Failure string

// The failures. A newer node may send others.
const (
	NoRsync Failure = "no_rsync" // on this node; the holder says that too
	Full    Failure = "full"
	Shared  Failure = "shared" // the directory is the holder's own, so there is nothing to copy
	Failed  Failure = "failed"
)

// Works reports whether the node would do a round.
func Works(r CopyReport) bool { return r.Every > 0 && r.Failure == "" }

// Round asks each standby for a copy that begins from now on. The zero value asks for none.
type Round struct {
	ID   int64 `json:"id"`
	Last bool  `json:"last,omitempty"` // the app has ended, so the copy must be complete
}
