package dircopy

// What does the shadow know of a busy file, and which part of it must a pass read?

import (
	"bytes"
	"os"
)

const (
	smallFile = 1 << 20
	// Above these sizes, a file is not read during a pause if it only grows, or if it has been quiet since its last reading.
	largeFile = 32 << 20
	hugeFile  = 256 << 20
)

// busyFile is what the shadow has of one file. Its sums always describe the shadow with the held blocks.
type busyFile struct {
	path    string  // its last name
	seen    version // before the last reading
	size    int64   // of the shadow
	sums    *sums
	held    heldBlocks
	isDirty bool // the shadow lacks the held blocks or the size
	pass    int  // the last one that has met it

	doubted   bool // it may have changed since, and kept its version
	changed   bool // the last reading has found other content
	isDirect  bool // the app has had it open for direct I/O
	isRevised bool // it has been seen in two versions
	rewritten bool // it has done more than grow
	hasGrown  bool // a whole reading has found it longer than the one before

	churn, lastChurn int64 // the bytes that have changed in this take, and in the one before

	// If only its end was read, the blocks below this offset must be compared after the pause. They are as before it,
	// or else there is no instant.
	unread int64
	later  *os.File // for that
}

// heldBlocks wait in memory for the end of a pause.
type heldBlocks []heldBlock

type heldBlock struct {
	at   int64
	data []byte
}

func (h *heldBlocks) WriteAt(data []byte, at int64) (int, error) {
	*h = append(*h, heldBlock{at, bytes.Clone(data)})
	return len(data), nil
}

// writeTo empties the list.
func (h *heldBlocks) writeTo(out *os.File) error {
	for _, b := range *h {
		if _, err := out.WriteAt(b.data, b.at); err != nil {
			return orFull(err)
		}
	}
	*h = nil
	return nil
}

func (f *busyFile) bytes() int64 { return f.sums.bytes() }

func (f *busyFile) closeLater() {
	if f.later != nil {
		release(f.later)
		f.later = nil
	}
}

// startFor returns from where a file with this version must be read now. It is -1 if the shadow has it.
func (f *busyFile) startFor(v version, isDoubted bool) int64 {
	if f == nil {
		return 0
	}
	isSame := v.sameState(f.seen)
	grows := f.hasGrown && !f.rewritten && v.size >= f.size && f.size > largeFile
	rests := isSame && !f.changed && f.size > hugeFile
	switch {
	case isSame && !isDoubted && !f.doubted && f.unread == 0:
		return -1
	case grows || rests:
		return f.size / block * block
	}
	return 0
}

// noteChange is told of each block that a reading finds changed.
func (f *busyFile) noteChange(number int64) {
	f.changed = true
	f.rewritten = f.rewritten || (number+1)*block <= f.size
	f.churn += block
}

// resize follows a reading up to this size.
func (f *busyFile) resize(size int64) {
	if size < f.size {
		f.sums.truncate(size)
		f.rewritten = size > largeFile // a log may have been emptied, and grow again
	}
	f.hasGrown = f.hasGrown || 0 < f.size && f.size < size
	f.changed = f.changed || size != f.size
	f.size = size
}
