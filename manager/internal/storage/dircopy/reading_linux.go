package dircopy

// How is a large file read? No cheap sign shows which blocks an app has written, so each is read and hashed. Holes are not.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// content is an open file. It is read from front to back.
type content interface {
	// extent returns the next range that may have data.
	extent(at int64) (from, to int64)
	io.ReaderAt
	io.Closer
}

type ownContent struct{ *os.File }

// extent seeks only once in a file without holes, because ZFS syncs its pool for that. The seek also waits for a write that is
// under way, on ext4, XFS and Btrfs.
func (c ownContent) extent(at int64) (from, to int64) {
	hole, err := c.Seek(at, unix.SEEK_HOLE)
	if err != nil {
		return at, math.MaxInt64
	}
	if hole > at {
		return at, hole
	}
	data, err := c.Seek(at, unix.SEEK_DATA)
	if info, statErr := c.Stat(); statErr == nil && errors.Is(err, unix.ENXIO) { // the rest is a hole
		return max(info.Size(), at), math.MaxInt64
	}
	if err != nil {
		return at, math.MaxInt64
	}
	if hole, err = c.Seek(data, unix.SEEK_HOLE); err != nil {
		return data, math.MaxInt64
	}
	return data, hole
}

// childContent is for a file on which this process may have locks. Closing any descriptor of it would drop them.
type childContent struct {
	*os.File
	position int64
}

func (*childContent) extent(at int64) (from, to int64) { return at, math.MaxInt64 }

func (c *childContent) ReadAt(buffer []byte, at int64) (int, error) {
	if _, err := io.CopyN(io.Discard, c.File, at-c.position); err != nil {
		return 0, err
	}
	n, err := io.ReadFull(c.File, buffer)
	c.position = at + int64(n)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}

// openContent takes a descriptor with O_PATH, which holds no locks.
func openContent(ctx context.Context, file *os.File, from int64, inChild bool) (content, error) {
	if !inChild {
		return openPinned(file)
	}
	out, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer release(in)
	cmd := exec.Command("tail", "-c", fmt.Sprint("+", from+1), procPath(3))
	cmd.ExtraFiles = []*os.File{file}
	cmd.Stdout = in
	if _, err := start(ctx, cmd); err != nil { // it ends when the pipe is closed
		release(out)
		return nil, err
	}
	return &childContent{out, from}, nil
}

func openPinned(file *os.File) (ownContent, error) {
	// Without O_NONBLOCK, this would wait for the app to give up a lease.
	f, err := os.OpenFile(procPath(int(file.Fd())), os.O_RDONLY|unix.O_NONBLOCK, 0)
	return ownContent{f}, err
}

// task is the work on a part of one page.
type task struct {
	Key      hashKey
	From, To int64
	Sums     page // of what the output has; they follow each write
}

// run writes the blocks that differ, unless out is nil. It returns io.EOF if the file has become shorter.
func (t *task) run(in io.ReaderAt, out io.WriterAt, buffer []byte, advance func() error) error {
	for at := t.From; at < t.To; {
		data := buffer[:min(piece, t.To-at)]
		if _, err := in.ReadAt(data, at); err != nil {
			return err
		}
		for b := range slices.Chunk(data, block) {
			known := &t.Sums[at/block%pageBlocks]
			sum := t.Key.sumOf(b)
			if sum != *known && out != nil {
				if _, err := out.WriteAt(b, at); err != nil {
					return orFull(err)
				}
			}
			*known = sum
			at += int64(len(b))
		}
		if err := advance(); err != nil {
			return err
		}
	}
	return nil
}

// effort is what reading has cost.
type effort struct {
	bytes int64
	took  time.Duration
	busy  time.Duration // without the wait for a processor
}

func (e *effort) add(other effort) {
	e.bytes += other.bytes
	e.took += other.took
	e.busy += other.busy
}

// reading brings some sums up to date, and with them the file that they describe.
type reading struct {
	key     hashKey
	sums    *sums
	out     io.WriterAt // nil: there are only sums
	reader  *reader
	urgent  bool // the app stands still, so this process reads
	advance func() error
	changed func(number int64)      // may be nil
	wrote   func(bytes int64) error // may be nil; follows each page

	effort effort // of the pages with few writes
}

// compare covers the blocks from one offset up to another. It returns io.EOF if the file has become shorter.
func (r *reading) compare(c content, from, to int64) error {
	for at := from; at < to; {
		data, hole := c.extent(at)
		data = min(data, to) / block * block
		if err := r.clear(at, data); err != nil {
			return err
		}
		length := max(min(hole, to)-data, 1)
		at = data + min(to-data, (length+piece-1)/piece*piece) // a small hole costs less than its seeks
		if err := r.compareData(c, data, at); err != nil {
			return err
		}
	}
	return nil
}

// compareData does not look for holes.
func (r *reading) compareData(c content, from, to int64) error {
	for at := from; at < to; {
		index := at / pageSize
		t := task{Key: r.key, From: at, To: at + min(to-at, pageSize-at%pageSize), Sums: r.sums.page(index)}
		cost, failure := r.reader.run(&t, c, r)
		var written int64
		for i, sum := range t.Sums {
			if r.note(index*pageBlocks+int64(i), sum) && r.out != nil {
				written += block
			}
		}
		if failure != nil {
			return failure
		}
		if written <= cost.bytes/4 {
			r.effort.add(cost)
		}
		if err := r.afterWrites(written); err != nil {
			return err
		}
		at = t.To
	}
	return nil
}

func (r *reading) afterWrites(bytes int64) error {
	if r.wrote == nil || bytes == 0 {
		return nil
	}
	return r.wrote(bytes)
}

// note reports whether a block has changed.
func (r *reading) note(number int64, sum uint64) bool {
	if r.sums.at(number) == sum {
		return false
	}
	r.sums.set(number, sum)
	if r.changed != nil {
		r.changed(number)
	}
	return true
}

// clear handles a hole.
func (r *reading) clear(from, to int64) error {
	for _, n := range r.sums.filled(from/block, to/block) {
		r.note(n, 0)
		if r.out == nil {
			continue
		}
		if _, err := r.out.WriteAt(zeros[:], n*block); err != nil {
			return orFull(err)
		}
		if err := r.afterWrites(block); err != nil {
			return err
		}
	}
	return nil
}

// readSums returns those of a whole file.
func (t *talk) readSums(key hashKey, c content, size int64, advance func() error) (*sums, error) {
	r := reading{key: key, sums: newSums(), reader: &t.reader, advance: advance}
	return r.sums, r.compare(c, 0, size)
}

// isCached reports whether the kernel has nearly all of so many bytes of a file in memory. It reads nothing.
func isCached(c ownContent, size, bytes int64) bool {
	const window = 1 << 30
	memoryPage := int64(os.Getpagesize())
	states := make([]byte, min(size, window)/memoryPage+1)
	var cached int64
	for at := int64(0); at < size; {
		data, hole := c.extent(at)
		data = data / memoryPage * memoryPage
		if data >= size {
			break
		}
		length := min(max(min(hole, size)-data, piece), size-data, window)
		count := (length + memoryPage - 1) / memoryPage
		if readStates(c.File, data, length, states) != nil {
			return false
		}
		for _, state := range states[:count] {
			cached += int64(state&1) * memoryPage
		}
		at = data + count*memoryPage
	}
	return cached >= bytes-bytes/32-block
}

func readStates(file *os.File, at, length int64, states []byte) error {
	memory, err := unix.Mmap(int(file.Fd()), at, int(length), unix.PROT_NONE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(memory) }()
	_, _, code := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&memory[0])), uintptr(length), uintptr(unsafe.Pointer(&states[0])))
	if code != 0 {
		return code
	}
	return nil
}
