package dircopy

// What does a standby do about one name? This file has no I/O.

import "golang.org/x/sys/unix"

// top is the path of the data's directory itself. All other paths are relative to it.
const top = "."

// version is the state of a file on one machine. The zero value means that there is no file.
type version struct {
	mode, owner, inode int64
	size, allocated    int64 // bytes
	mtime, ctime       int64 // nanoseconds; see topVersion for the top directory
	sum                int64 // 0, or a checksum of the content; for the top directory, of the users' names
	traits             int64
}

// The traits of a version.
const (
	linked    = 1 << iota // it has several names
	restless              // its content may change without a new ctime
	locked                // it is immutable, or only for appending
	mounted               // it is a mount point
	fresh                 // anything may change without a new ctime, because the clock has not ticked since
	encrypted             // by its file system
	shadowed              // an instant has it in its shadow
	shelter               // a directory of the target that has a left-out mount below it
)

func (v version) exists() bool        { return v.mode != 0 }
func (v version) kind() int64         { return v.mode & unix.S_IFMT }
func (v version) permissions() uint32 { return uint32(v.mode &^ unix.S_IFMT) }
func (v version) isDir() bool         { return v.kind() == unix.S_IFDIR }
func (v version) isRegular() bool     { return v.kind() == unix.S_IFREG }
func (v version) isDevice() bool      { return v.kind() == unix.S_IFCHR || v.kind() == unix.S_IFBLK }
func (v version) hasContent() bool    { return v.isRegular() || v.kind() == unix.S_IFLNK }
func (v version) is(trait int64) bool { return v.traits&trait != 0 }

// look is what a file has in common with its copy on another machine.
type look struct{ kind, size, mtime int64 }

func (v version) look() look { return look{v.kind(), v.size, v.mtime} }

// sameFile ignores the ctime, which a new link or a rename changes too.
func (v version) sameFile(w version) bool { return v.inode == w.inode && v.look() == w.look() }

func (v version) sameAccess(w version) bool { return v.mode == w.mode && v.owner == w.owner }

// sameState ignores the doubts about a file.
func (v version) sameState(w version) bool {
	return v.sameFile(w) && v.sameAccess(w) && v.ctime == w.ctime
}

// unchangedSince reports whether neither the content nor an attribute can have changed.
func (v version) unchangedSince(old version) bool {
	if v.is(restless|fresh) || old.is(restless|fresh) {
		return false
	}
	return v.sameState(old)
}

// step is what happens next to a name.
type step byte

const (
	keep     step = iota
	compare       // rsync compares the checksums, and writes the file only if something differs
	transfer      // rsync writes the file
	place         // it is in the stage, and the commit moves it into the target
	remove        // the commit removes it
)

func (s step) needsRsync() bool { return s == compare || s == transfer }

// origin says where a file of the standby comes from.
type origin byte

const (
	copied  origin = iota
	touched        // its ctime has changed here, while the holder's file has not changed
	foreign        // it may exist nowhere else
)

// entry is one name in a listing, a plan or a record.
type entry struct {
	path                 string
	theirs, ours, staged version // on the holder, in the target, and in the stage
	step                 step
	origin               origin // of ours
	engine               engine
}

// committed returns the entry as it is after the commit.
func (e entry) committed() entry {
	switch e.step {
	case place:
		return entry{path: e.path, theirs: e.theirs, ours: e.staged, engine: e.engine}
	case remove:
		return entry{path: e.path}
	}
	return e
}

// decide sets the step and the origin. last is the entry in the record of the last copy.
func (e *entry) decide(last entry) {
	sameThere := e.theirs.unchangedSince(last.theirs)
	sameHere := e.ours.unchangedSince(last.ours)
	if last.origin == foreign || !e.ours.sameFile(last.ours) {
		e.origin = foreign
	} else if sameThere && !sameHere {
		e.origin = touched
	}
	e.engine = last.engine
	if sameThere && sameHere && e.theirs.exists() {
		return
	}
	e.step = stepFrom(e.ours, e.theirs)
	newAttributes := e.theirs.sameFile(last.theirs) && e.theirs.ctime != last.theirs.ctime
	if e.step == compare && newAttributes && e.theirs.allocated < e.theirs.size {
		e.step = transfer // see stepFrom
	}
}

// sumSuffices reports whether only the content is in doubt, and the holder has sent its checksum.
func (e entry) sumSuffices(last entry) bool {
	e.theirs.traits &^= restless
	last.theirs.traits &^= restless
	return e.theirs.isRegular() && e.theirs.sum != 0 && e.theirs.unchangedSince(last.theirs) && e.ours.unchangedSince(last.ours)
}

// stepFrom returns the cheapest step that surely turns what the standby has into what it wants.
func stepFrom(has, wants version) step {
	switch {
	case !wants.exists():
		return remove
	case !wants.isRegular() || has.look() != wants.look():
		return transfer
	case wants.allocated < wants.size/2:
		return transfer // if only attributes differ, a comparing rsync duplicates the file, and fills its holes
	}
	return compare
}
