package applying

import (
	"crypto/sha256"
	"fmt"

	"github.com/regent/regent/policy/config"
)

// This file has the messages and the rules with which "regent apply FILE" gives a file to the nodes.
//
// The command holds all nodes, lets each check the file, and installs it only if none refuses. Each message is sealed with
// a key from the cookie. Each request also needs a ticket of its node, which is valid once. So a copy of a request does nothing.

// Step says what a request asks for.
type Step string

// The steps.
const (
	Greet   Step = "greet"   // asks for a ticket
	Hold    Step = "hold"    // keeps other commands off the node for HoldFor
	Check   Step = "check"   // changes nothing
	Install Step = "install" // needs the hold
	Undo    Step = "undo"    // puts back the file that this command has replaced; needs the hold
	Release Step = "release"
)

// Request is one step at one node.
type Request struct {
	Step    Step   `json:"step"`
	Ticket  string `json:"ticket,omitempty"`
	Command string `json:"command,omitempty"` // a random name of this run of the command
	Base    string `json:"base,omitempty"`    // Install: the Present of the check
	File    []byte `json:"-"`                 // Check, Install and Undo
}

// Answer is the reply to a Request.
type Answer struct {
	Ticket  string `json:"ticket,omitempty"`
	Busy    bool   `json:"busy,omitempty"` // another command holds the node
	Refusal string `json:"refusal,omitempty"`
	Hint    string `json:"hint,omitempty"`

	// The result of a check. Path is empty if the node has no file to replace.
	Path    string          `json:"path,omitempty"`
	Present string          `json:"present,omitempty"` // the Sum of the file at Path
	Applied string          `json:"applied,omitempty"` // the Sum of the file that was applied last; empty: unknown
	Boot    *Trial          `json:"boot,omitempty"`    // nil: the node has tried no boot
	Closes  bool            `json:"closes,omitempty"`  // with the new file, the node accepts no further one
	Errors  []string        `json:"errors,omitempty"`
	Notes   []string        `json:"notes,omitempty"` // warnings about the file
	Changes []config.Change `json:"changes,omitempty"`
	Files   *config.Survey  `json:"files,omitempty"`
	Cookie  string          `json:"cookie,omitempty"`
	InUse   config.Settings `json:"in_use,omitempty"`

	Edited string `json:"edited,omitempty"` // the present file, if it has an error and the node has a copy of the last applied one
}

// Lacks reports whether the node must install a file. A file that was edited in place still needs its backup.
func Lacks(a Answer, file []byte) bool {
	sum := Sum(file)
	return a.Path != "" && (a.Present != sum || a.Applied != "" && a.Applied != sum)
}

// BadEdit returns the node's file if an edit in place has broken it, or has put the refused file there. Otherwise it returns "".
func BadEdit(a Answer, refused []byte) string {
	if a.Present == Sum(refused) && a.Applied != "" && a.Applied != a.Present {
		return a.Path
	}
	return a.Edited
}

// These suffixes make the names of the copies beside a file.
const (
	AppliedSuffix = ".applied"  // the file that was applied last
	BackupSuffix  = ".previous" // the one before
	EditedSuffix  = ".edited"   // an edit that was replaced before anybody applied it
)

// Sum identifies the content of a file.
func Sum(file []byte) string { return fmt.Sprintf("%x", sha256.Sum256(file)) }

// Target returns the file that a new one replaces: the one that has "remote_apply: true". sums has the present files of the node.
// A node that has the new file already needs no such key, because nothing changes there. So a command can always be repeated.
func Target(present *config.Config, sums map[string]string, file []byte) (path string, accepts bool) {
	if present.RemoteApply {
		return present.RemoteApplyFile(), true
	}
	sum := Sum(file)
	for _, path := range present.Files() {
		if sums[path] == sum {
			return path, true
		}
	}
	return "", false
}
