// Package dircopy copies the directories of an app from its holder to a standby, over any byte stream.
//
// The holder lists its files. The standby compares that list with its own files and with the record of its last copy,
// and fetches what may differ into a stage: the changed blocks of large files, and the rest with rsync.
// A commit renames the staged files into place, under a journal.
// See docs/dev/dircopy.md.
package dircopy

import (
	"errors"
	"io/fs"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

var (
	// ErrNoRsync means that this machine has no rsync that can make copies.
	ErrNoRsync = errors.New("copies need rsync 3.2.3 or later")
	// ErrFull means that this standby lacks room.
	ErrFull = errors.New("no room for the copy")
	// ErrUnsettled means that the data is whole, but a later copy may set too much of it aside.
	ErrUnsettled = errors.New("can't note that the app has the data now")
	// ErrNoAside means that a node has not set aside what a user has named.
	ErrNoAside = errors.New("there is no set-aside directory")
)

// Database is a database among the data. The zero value means none.
type Database struct {
	Kind string // such as "SQLite" or "LMDB"
	Path string // of the file that gives it away, including the data's directory
}

// Scope is what a [Search] covers.
type Scope struct {
	Paths     []string
	Except    appdata.Except
	Runs      bool // the app may write now, so it is worth watching its files for a moment
	InProcess bool // see Scene
}

// Source is a directory of the holder.
type Source struct {
	Path    string
	Seen    fs.FileInfo    // unless nil, Serve refuses if Path no longer leads to this directory
	TopOnly bool           // copy only the directory itself, as if it were empty
	Except  appdata.Except // the standby's Request must have the same

	// Names, unless empty, is a file with lines such as "uid 105 postgres" and "gid 4 adm". They replace the names of this machine.
	Names string

	InProcess  bool // see Scene
	NoInstants bool // the app gets none
}

// Cover is what keeps other users from a directory of the holder. A standby needs it to make the missing parents of its copy.
// It travels as JSON. The zero value makes public ones.
type Cover struct {
	Open        bool     `json:"open,omitempty"`         // the directory itself lets other users in
	Parents     []Parent `json:"parents,omitempty"`      // beginning with the nearest
	SystemdLink string   `json:"systemd_link,omitempty"` // the link on the way that systemd has made for DynamicUser=
}

// Parent is a directory above the data.
type Parent struct {
	Path   string  `json:"path"`   // only for messages, because the paths of two nodes may differ
	Height int     `json:"height"` // 1: the data lies directly in it
	Mode   uint32  `json:"mode"`
	User   Account `json:"user"`
	Group  Account `json:"group"`
	ACL    []Rule  `json:"acl,omitempty"`
}

// Account is a user or a group.
type Account struct {
	Number uint32 `json:"number"`
	Name   string `json:"name,omitempty"`
}

// Rule is an entry of an ACL.
type Rule struct {
	Tag    uint16  `json:"tag"`
	Rights uint16  `json:"rights"`
	For    Account `json:"for,omitzero"`
}

// Target is a directory of a standby.
type Target struct {
	Path     string
	Unique   bool        // any of its files may exist nowhere else
	OwnStamp bool        // this node has written its stamp, as the owner
	Until    policy.Time // not 0: the stamp covers no file that is newer than this

	FreshUntil time.Time // not zero: the files that have not changed since are those of a fresh package

	NumericIDs bool           // users and groups keep their numbers, not their names
	Except     appdata.Except // that of the source
	Mirror     bool           // the commit sets nothing aside, so look at Fetched.Mirrors first
}

// NoStamp is a name for Commit that no stamp has. With it, the targets keep the stamps that they have.
const NoStamp = appdata.FilePrefix + ".none"

// Mirror says what a commit does to a target.
type Mirror struct {
	Before, After appdata.Tally
	Foreign       string // a file that the commit deletes, although no earlier copy is known to have brought it

	// These owners have kept the holder's numbers, perhaps because this machine lacks their names.
	SameUsers, SameGroups map[int]bool
}

// Request describes one copy.
type Request struct {
	Targets []Target // in the order of the sources
	Covers  []Cover  // in the same order
	Last    bool     // the app has ended, and waits for this copy

	// Wish, unless nil, asks for an instant. Only a holder that has offered instants knows that question.
	Wish *Wish
	// Heard gets the answer, before any file travels. Its error ends the Fetch.
	Heard func(Verdict) error
	// OnlyInstant ends the Fetch with Blurred if a file has changed between the instant and its transfer.
	OnlyInstant bool

	// Progress, unless nil, gets the bytes received so far. It must not block.
	Progress func(bytes int64, percent int)
}
