package dircopy

// How does the shadow follow a busy file? No cheap sign shows which blocks an app has written, so each is read and hashed.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	block     = 16 << 10
	piece     = 16 * block
	smallFile = 1 << 20
	// Above these sizes, a file is not read during a pause if it only grows, or if it has been quiet since its last reading.
	largeFile = 32 << 20
	hugeFile  = 256 << 20
)

var (
	hashSeed = maphash.MakeSeed()
	zeros    [block]byte
)

// busyFile is what the shadow has of one file. Its sums always describe the shadow with the held patches.
type busyFile struct {
	path    string           // its last name
	seen    version          // before the last reading
	size    int64            // of the shadow
	sums    map[int64]uint64 // by the number of the block; a block of zeros has none
	held    []patch
	isDirty bool // the shadow lacks the patches or the size
	pass    int  // the last one that has met it

	doubted   bool // it may have changed since, and kept its version
	changed   bool // the last reading has found other content
	isDirect  bool // the app has had it open for direct I/O
	isRevised bool // it has been seen in two versions
	rewritten bool // it has done more than grow

	// If only its end was read, the blocks below this offset must be compared after the pause. They are as before it,
	// or else there is no instant.
	unread int64
	later  *os.File // for that
}

type patch struct {
	at   int64
	data []byte
}

func (f *busyFile) bytes() int64 { return int64(len(f.sums)) * block }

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
	grows := !f.rewritten && v.size >= f.size && f.size > largeFile
	rests := isSame && !f.changed && f.size > hugeFile
	switch {
	case isSame && !isDoubted && !f.doubted && f.unread == 0:
		return -1
	case grows || rests:
		return f.size / block * block
	}
	return 0
}

// content is an open file. It is read from front to back.
type content interface {
	// dataFrom skips holes.
	dataFrom(at int64) int64
	readAt(buffer []byte, at int64) (int, error)
	io.Closer
}

type ownContent struct{ *os.File }

// dataFrom also waits for a write that is under way, on ext4, XFS and Btrfs.
func (c ownContent) dataFrom(at int64) int64 {
	next, err := c.Seek(at, unix.SEEK_DATA)
	if err == nil {
		return next
	}
	if info, statErr := c.Stat(); statErr == nil && errors.Is(err, unix.ENXIO) { // the rest is a hole
		return max(info.Size(), at)
	}
	return at
}

func (c ownContent) readAt(buffer []byte, at int64) (int, error) { return c.ReadAt(buffer, at) }

// childContent is for a file on which this process may have locks. Closing any descriptor of it would drop them.
type childContent struct{ *os.File }

func (childContent) dataFrom(at int64) int64 { return at }

func (c childContent) readAt(buffer []byte, _ int64) (int, error) {
	n, err := io.ReadFull(c.File, buffer)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}

// openContent takes a descriptor with O_PATH, which holds no locks.
func openContent(ctx context.Context, file *os.File, from int64, inChild bool) (content, error) {
	if !inChild {
		// Without O_NONBLOCK, this would wait for the app to give up a lease.
		f, err := os.OpenFile(procPath(int(file.Fd())), os.O_RDONLY|unix.O_NONBLOCK, 0)
		return ownContent{f}, err
	}
	out, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer release(in)
	cmd := exec.Command("tail", "-c", fmt.Sprint("+", from+1), procPath(3))
	cmd.ExtraFiles, cmd.Stdout = []*os.File{file}, in
	if _, err := start(ctx, cmd); err != nil { // it ends when the pipe is closed
		release(out)
		return nil, err
	}
	return childContent{out}, nil
}

// reading compares a part of a file with the shadow.
type reading struct {
	*busyFile
	buffer  []byte
	advance func() error
	put     func(patch) error // must copy the data if it keeps them

	bytes int64
	took  time.Duration // without put
}

// compare covers the blocks from one offset up to another. It returns io.EOF if the file has become shorter.
func (r *reading) compare(c content, from, to int64) error {
	for at := from; at < to; {
		began := time.Now()
		if next := min(c.dataFrom(at), to) / block * block; next > at {
			if err := r.clear(at, next); err != nil {
				return err
			}
			at = next
			continue
		}
		data := r.buffer[:min(piece, to-at)]
		if _, err := c.readAt(data, at); err != nil {
			return err
		}
		var patches []patch
		for b := range slices.Chunk(data, block) {
			if r.note(at/block, b) {
				patches = append(patches, patch{at, b})
			}
			at += int64(len(b))
		}
		r.bytes += int64(len(data))
		r.took += time.Since(began)
		for _, p := range patches {
			if err := r.put(p); err != nil {
				return err
			}
		}
		if err := r.advance(); err != nil {
			return err
		}
	}
	return nil
}

// note reports whether a block differs from the shadow's.
func (r *reading) note(number int64, data []byte) bool {
	var sum uint64
	if !bytes.Equal(data, zeros[:len(data)]) {
		sum = maphash.Bytes(hashSeed, data) | 1
	}
	if sum == r.sums[number] {
		return false
	}
	if sum == 0 {
		delete(r.sums, number)
	} else {
		r.sums[number] = sum
	}
	r.changed = true
	r.rewritten = r.rewritten || (number+1)*block <= r.size
	return true
}

// clear handles a hole. It may be far larger than all data of the file.
func (r *reading) clear(from, to int64) error {
	var numbers []int64
	if first, end := from/block, to/block; end-first < int64(len(r.sums)) {
		for n := first; n < end; n++ {
			numbers = append(numbers, n)
		}
	} else {
		for n := range r.sums {
			if first <= n && n < end {
				numbers = append(numbers, n)
			}
		}
	}
	for _, n := range numbers {
		if !r.note(n, zeros[:]) {
			continue
		}
		if err := r.put(patch{n * block, zeros[:]}); err != nil {
			return err
		}
	}
	return nil
}

// resize follows a reading up to this size.
func (f *busyFile) resize(size int64) {
	if size < f.size {
		for n := range f.sums {
			if n*block >= size {
				delete(f.sums, n)
			}
		}
		f.rewritten = size > largeFile // a log may have been emptied, and grow again
	}
	f.changed = f.changed || size != f.size
	f.size = size
}
