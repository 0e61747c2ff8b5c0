// Package fault (not for users) names the cause behind the text of an error. A fault travels beside that text in heartbeats, records
// and the status, so that no decision needs to read a sentence.
package fault

import "errors"

// Fault is empty if there is no error. Read a stored one through OfCleanup.
type Fault string

// Other is each cause on which no decision depends.
const Other Fault = "other"

// Why a node can't run an app.
const (
	Untried       Fault = "untried"        // a start would fail, or would have to wait for the boot
	CrashLoop     Fault = "crash_loop"     // the node has given the app up after too many crashes
	WrongData     Fault = "wrong_data"     // the current data is elsewhere
	Unwritable    Fault = "unwritable"     // a directory takes no stamp
	NotDirectory  Fault = "not_directory"  // the key data names a plain file
	DataUnchecked Fault = "data_unchecked" // the nodes have not looked at the data yet
	Unmount       Fault = "unmount"        // the cleanup that has failed is an unmount; an app can have this fault too
)

// Why an app runs nowhere.
const (
	NoData        Fault = "no_data"        // no node has its data
	LocalCopy     Fault = "local_copy"     // it may still run as a local app
	ForeignMount  Fault = "foreign_mount"  // somebody else has mounted its disk
	CleanupBlocks Fault = "cleanup_blocks" // a failed cleanup keeps it from all nodes
	UnmountBlocks Fault = "unmount_blocks" // a failed unmount does so
)

// NoStore is the fault of a node that waits for the store to answer.
const NoStore Fault = "no_store"

// Blocks reports whether a failed cleanup or unmount keeps the app from all nodes.
func (f Fault) Blocks() bool { return f == CleanupBlocks || f == UnmountBlocks }

// IsUnmount reports whether an unmount has failed.
func (f Fault) IsUnmount() bool { return f == Unmount || f == UnmountBlocks }

type marked struct {
	error
	fault Fault
}

func (m marked) Unwrap() error { return m.error }

// Mark returns an error with the same text, for which Of returns f.
func (f Fault) Mark(err error) error { return marked{err, f} }

// Of returns the fault of an error, or "" for nil.
func Of(err error) Fault {
	if err == nil {
		return ""
	}
	if m, ok := errors.AsType[marked](err); ok {
		return m.fault
	}
	return Other
}
