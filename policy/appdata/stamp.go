// Package appdata (not for users) has the rules about an app's data: whose it is, when a standby copies it, and what a move waits for.
// Package storage does the I/O. The simulations call the same rules.
//
// The owner of an app writes a [Stamp] into each of the app's directories, and then into the app's [Record] in the
// store. So a directory may be ahead of the record, but the current one is never behind it. One copy goes this way:
//
//  1. Each node [Judge]s its directories, and its heartbeats carry the [Report].
//  2. The state machine sends the [Steering]. In a planned [Move], that has a [Round].
//  3. A [Standby] works out its [Source], and its [Schedule] says when the copy is due.
//  4. The holder makes an [Offer] of stamps, and [Replace] says what the copy may overwrite.
//  5. The files travel. [Confirm] gives the copy its stamp, and [Standby.Outcome] the result for the [CopyReport].
//
// None of these steps lets an app start. Only [Begin] does, from the stamps.
//
// The rules are functions. Package kv exports the record, so a release would freeze its methods and their arguments.
package appdata

import (
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Stamp says who has last used a directory, and for how long. The zero value is no stamp.
//
// Each start gets a higher number than the starts before it. That is usually its epoch. But epochs begin again in
// a new cluster, and restarts share one.
type Stamp struct {
	ID    string          `json:"id"`    // random; all copies of the data share it
	Node  node.Name       `json:"node"`  // the owner
	Since policy.Epoch    `json:"since"` // the start with which that node became the owner
	Start policy.Epoch    `json:"start"` // its latest start
	Age   policy.Duration `json:"age"`   // grows with each stamp; only differences have a meaning
	Time  policy.Time     `json:"time"`  // by the owner's clock

	Bare bool `json:"bare,omitempty"` // the directory had nothing but the stamp

	// Final is the start whose end has left this stamp; 0: the app may have written since. In the record, it is an earlier
	// start if the later ones have changed nothing.
	Final policy.Epoch `json:"final,omitempty"`

	Took    policy.Duration `json:"took,omitempty"`    // only in a copy that regent has made: it may have writes from this long after Age
	Instant bool            `json:"instant,omitempty"` // the same: all its files are from one moment
	Held    policy.Duration `json:"held,omitempty"`    // the same: the Age of the stamp on the holder's disk at the end of the copy

	GroupEnd policy.Time `json:"group_end,omitempty"` // only in such a copy with Final: when the last member of the app's group has ended
}

// Valid reports whether a node could have written the stamp. The app itself may write the file.
func (s Stamp) Valid() bool {
	const idMax, ageMax = 64, 100 * 365 * 24 * time.Hour
	_, err := node.Parse(string(s.Node))
	return err == nil && s.ID != "" && len(s.ID) <= idMax && 0 < s.Since && s.Since <= s.Start && !s.Start.Impossible(0) && 0 < s.Age && time.Duration(s.Age) < ageMax
}

// Later returns the next stamp of the same owner. Age adds up readings of that one clock, so no two clocks are compared.
func (s Stamp) Later(now policy.Time) Stamp {
	const stepMax = 30 * 24 * time.Hour // a wrong date must not use up the range
	s.Age, s.Time = s.Age+policy.Duration(min(max(now.Sub(s.Time), time.Millisecond), stepMax)), now
	return s
}

// SameOwner reports whether no other node has owned the data between two stamps.
func (s Stamp) SameOwner(o Stamp) bool { return s.ID == o.ID && s.Node == o.Node && s.Since == o.Since }

// AtEnd returns the stamp as that of an app that has ended.
func AtEnd(s Stamp) Stamp {
	s.Final = s.Start
	return s
}

// Record is the value of the key data.APP. The zero value knows nothing, and lets the app start on any data.
type Record struct {
	V        policy.VersionField `json:"v"`
	App      policy.App          `json:"app"`
	Dirs     map[string]Entry    `json:"dirs,omitempty"`     // by the name in the configuration
	Accepted node.Name           `json:"accepted,omitempty"` // the next start is on this node, with whatever data it has
	Reserved policy.Epoch        `json:"reserved,omitempty"` // the number of a new owner, whose stamps may exist without their entries
	Extra    policy.Extra        `json:"-"`

	Undone    []Undone     `json:"undone,omitempty"`
	Forgotten policy.Epoch `json:"forgotten,omitempty"` // the last owner that Undone has dropped
	Bases     []Stamp      `json:"bases,omitempty"`     // the stamps on which the last owners have begun, oldest first
	Cuts      []Stamp      `json:"cuts,omitempty"`      // the last stamps of the starts that have left no final one, and after which their owner has gone on
}

// Entry is the last stamp of one directory.
type Entry struct {
	Stamp

	Mount bool `json:"mount,omitempty"`
	Empty bool `json:"empty,omitempty"` // the stamp was not written, because an empty directory must stay empty
}

// Stored is the answer of the store.
type Stored struct {
	Record
	Rev policy.Revision // 0: there is no record
}

// File is the content of the file with a stamp.
type File struct {
	Stamp
	File FileID `json:"file,omitzero"` // the file into which the owner has written it
}

// FileID has what no copying program can set. A field is 0 if the system does not tell it.
type FileID struct {
	Inode uint64 `json:"inode,omitempty"`
	Born  int64  `json:"born,omitempty"` // in Unix nanoseconds
}

// FilePrefix begins the names of stamps, and of all else that regent puts into or beside the data.
const FilePrefix = ".regent-stamp-"

// IsData reports whether a name in the top directory is the app's.
func IsData(name string) bool { return name != "lost+found" && !strings.HasPrefix(name, FilePrefix) }
