package appdata

import (
	"errors"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/trouble"
)

// CopyReport is what one node says about its copy of one app. Without the key "copy_every", it has at most Aside.
type CopyReport struct {
	Every policy.Duration `json:"every,omitempty"`
	Made  policy.Time     `json:"made,omitempty"` // when the last whole copy began, by the clock of its source; 0: the node has none

	Running bool  `json:"running,omitempty"` // a long copy is under way
	Bytes   int64 `json:"bytes,omitempty"`   // that it has received so far
	Percent int   `json:"percent,omitempty"`

	Packages bool `json:"packages,omitempty"` // the copy that is due waits a moment for dpkg or rpm

	Failure Failure `json:"failure,omitempty"` // of the latest attempt
	Error   string  `json:"error,omitempty"`   // the same for people
	Rests   bool    `json:"rests,omitempty"`   // the last copy of a move has failed lately, so only a takeover command tries again
	Round   int64   `json:"round,omitempty"`   // the last one that the node has done, or has ended with Failure

	OutOfStep bool `json:"out_of_step,omitempty"` // the Failure is only that the members of the group have no common instant

	Origin Origin `json:"origin,omitzero"` // of the copy that the node has; see AreMixed

	Instant bool            `json:"instant,omitempty"` // the copy that the node has is one instant
	Blur    string          `json:"blur,omitempty"`    // why the latest attempt has got no instant, with the way out
	Pause   policy.Duration `json:"pause,omitempty"`   // how long the app has stood still for the last instant that needed that
	Tight   string          `json:"tight,omitempty"`   // the pauses use most of their time; with the way out

	Database  Database `json:"database,omitzero"`
	Undecided bool     `json:"undecided,omitempty"` // the copy of a Database is no instant, and the key "database_copies" is missing
	Untried   bool     `json:"untried,omitempty"`   // only with Undecided: the node has yet to end an attempt to get an instant
	Waits     bool     `json:"waits,omitempty"`     // only an operator may start the app on this copy while it is incomplete

	Aside      string `json:"aside,omitempty"`       // a directory with files that were set aside
	AsideCount int    `json:"aside_count,omitempty"` // of all such directories
	AsideRest  string `json:"aside_rest,omitempty"`  // the other ones, with a comma after each but the last; empty if they don't fit

	AsideBytes  int64 `json:"aside_bytes,omitempty"`  // of all of them
	AsideCrowds bool  `json:"aside_crowds,omitempty"` // the room on the disk of one of them is short
}

// WithAsides sums up the directories with files that were set aside.
func (r CopyReport) WithAsides(all []Aside) CopyReport {
	var paths []string
	for _, a := range all {
		if a.IsFresh && !a.RoomIsShort {
			continue
		}
		paths = append(paths, a.Path)
		r.AsideBytes += a.Bytes
		r.AsideCrowds = r.AsideCrowds || a.RoomIsShort
	}
	if len(paths) == 0 {
		return r
	}
	r.Aside = paths[0]
	r.AsideCount = len(paths)
	if rest := strings.Join(paths[1:], ", "); rest == Shorten(rest) {
		r.AsideRest = rest
	}
	return r
}

// NoInstants is the Blur of a holder that takes none. It is no news for an app that fails over anyway, or waits anyway.
const NoInstants = "the owner takes no instants. Remove copy_pause: 0s"

// KeepsOldInstant reports whether the node has refused a blurred copy of a database.
func (r CopyReport) KeepsOldInstant() bool {
	return r.RefusesBlur() && r.Database != Database{}
}

// RefusesBlur is like KeepsOldInstant, but the database may be that of another member of the group.
func (r CopyReport) RefusesBlur() bool { return r.Instant && r.Blur != "" }

// Handicap is how much newer the copy on a node with other settings must be, to go before one with the owner's settings.
// Whoever sets copy_every accepts the loss of one interval. But no settings are worth more than a minute of writes.
func (r CopyReport) Handicap() policy.Duration { return min(r.Every, policy.Duration(time.Minute)) }

// Database is a file of a database in the data.
type Database struct {
	Kind string `json:"kind"`
	Path string `json:"path"`
}

// Failure says why a node has not got a copy.
type Failure string

// The failures. A newer node may send others.
const (
	NoRsync  Failure = "no_rsync" // on this node; the holder says that too
	Full     Failure = "full"
	Shared   Failure = "shared"   // the directory is the holder's own, so there is nothing to copy
	Packaged Failure = "packages" // see ErrPackages
	Failed   Failure = "failed"
)

// ErrOutOfStep means that a member has fetched its data, but its group has no common instant.
var ErrOutOfStep = errors.New("its group is copied as one")

// FailureOf names the errors of these rules.
func FailureOf(err error) Failure {
	if errors.Is(err, ErrShared) {
		return Shared
	}
	if errors.Is(err, ErrPackages) {
		return Packaged
	}
	return Failed
}

// Shorten fits a text into the heartbeats. It may quote the names of files. The cause and the way out are at its end.
func Shorten(text string) string {
	const head, tail, gap = 150, 247, "…"
	text = trouble.OneLine(text)
	if len(text) <= head+len(gap)+tail {
		return text
	}
	return strings.ToValidUTF8(text[:head]+gap+text[len(text)-tail:], "")
}

// WithCopy completes a report of Judge. A holder has no copy, and tells only what the moves need.
func WithCopy(r Report, copied CopyReport, caution Caution) Report {
	copied.Made = r.Copy.Made
	copied.Instant = r.Copy.Instant
	copied.Origin = r.Copy.Origin
	if copied.Every > 0 {
		copied = caution.Fill(copied)
	}
	copied.Untried = copied.Undecided && copied.Blur == ""
	if copied.Blur == NoInstants && !copied.Undecided {
		copied.Blur = ""
	}
	r.Copy = copied
	if r.Holds {
		r.Copy = CopyReport{Every: copied.Every, Round: copied.Round}
	}
	return r
}

// Works reports whether the node would do a round.
func Works(r CopyReport) bool { return r.Every > 0 && r.Failure == "" }

// Round asks each standby for a copy that begins from now on, with an instant that is at most [RoundAge] old. The zero value asks for none.
type Round struct {
	ID   int64 `json:"id"`
	Last bool  `json:"last,omitempty"` // the app has ended, so the copy must be complete
}
