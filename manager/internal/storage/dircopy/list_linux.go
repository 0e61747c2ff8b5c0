package dircopy

// Lists of entries are streams in the order of a walk, so that no list has to fit into memory.

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"strings"

	"golang.org/x/sys/unix"
)

// format is the first byte of each list. It also stands for the talk between two nodes.
const format = 1

var errBadList = errors.New("a list of files is damaged, or from another version of regent")

// before reports whether a walk reaches a before b. The empty path is the end of a list.
func before(a, b string) bool {
	if a == b || a == "" || b == top {
		return false
	}
	if b == "" || a == top {
		return true
	}
	n := commonPrefix(a, b)
	if n == len(a) || n == len(b) {
		return n == len(a)
	}
	return a[n] == '/' || b[n] != '/' && a[n] < b[n]
}

func commonPrefix(a, b string) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func isBelow(path, dir string) bool {
	if dir == top {
		return path != "" && path != top
	}
	return len(path) > len(dir) && path[len(dir)] == '/' && strings.HasPrefix(path, dir)
}

// numbers is an entry without its path. A list stores only how they differ from those of the entry before.
type numbers [30]int64

func (v *version) numbers() [9]int64 {
	return [9]int64{v.inode, v.size, v.allocated, v.mtime, v.ctime, v.sum, v.mode, v.owner, v.traits}
}

func (e *entry) numbers() (n numbers) {
	for i, v := range [...]*version{&e.theirs, &e.ours, &e.staged} {
		*(*[9]int64)(n[9*i:]) = v.numbers()
	}
	n[27], n[28], n[29] = int64(e.step), int64(e.origin), int64(e.engine)
	return n
}

func (n *numbers) entry(path string) entry {
	at := func(v []int64) version {
		return version{inode: v[0], size: v[1], allocated: v[2], mtime: v[3], ctime: v[4], sum: v[5], mode: v[6], owner: v[7], traits: v[8]}
	}
	return entry{path, at(n[:]), at(n[9:]), at(n[18:]), step(n[27]), origin(n[28]), engine(n[29])}
}

// producer calls add for each entry of a list.
type producer func(add func(entry) error) error

func encode(to io.Writer, produce producer) error {
	w := bufio.NewWriterSize(to, frameMax)
	_ = w.WriteByte(format) // Flush reports errors
	var path string
	var last numbers
	var head, deltas []byte
	err := produce(func(e entry) error {
		now := e.numbers()
		var changed uint64
		deltas = deltas[:0]
		for i := range now {
			if now[i] != last[i] {
				changed |= 1 << i
				deltas = binary.AppendVarint(deltas, now[i]-last[i])
			}
		}
		shared := commonPrefix(path, e.path)
		head = binary.AppendUvarint(head[:0], uint64(len(e.path)))
		head = binary.AppendUvarint(head, uint64(shared))
		head = append(head, e.path[shared:]...)
		head = binary.AppendUvarint(head, changed)
		head = append(head, deltas...)
		path, last = e.path, now
		_, err := w.Write(head)
		return err
	})
	if err != nil {
		return err
	}
	_ = w.WriteByte(0)
	return w.Flush()
}

// decoder reads what encode has written.
type decoder struct {
	from    *bufio.Reader
	path    [unix.PathMax]byte
	numbers numbers
}

func (d *decoder) next() (entry, error) {
	length, err := binary.ReadUvarint(d.from)
	if err != nil || length == 0 {
		return entry{}, err
	}
	shared, err := binary.ReadUvarint(d.from)
	if err != nil {
		return entry{}, err
	}
	if length > unix.PathMax || shared > length {
		return entry{}, errBadList
	}
	if _, err := io.ReadFull(d.from, d.path[shared:length]); err != nil {
		return entry{}, err
	}
	changed, err := binary.ReadUvarint(d.from)
	for i := 0; i < len(d.numbers) && err == nil; i++ {
		if changed&(1<<i) != 0 {
			var delta int64
			delta, err = binary.ReadVarint(d.from)
			d.numbers[i] += delta
		}
	}
	return d.numbers.entry(string(d.path[:length])), err
}

func decode(from io.Reader) producer {
	return func(add func(entry) error) error {
		d := decoder{from: bufio.NewReaderSize(from, frameMax)}
		if first, err := d.from.ReadByte(); err != nil {
			return err
		} else if first != format {
			return errBadList
		}
		for last := ""; ; {
			e, err := d.next()
			if err != nil || e.path == "" {
				return err
			}
			if last != "" && !before(last, e.path) {
				return errBadList
			}
			last = e.path
			if err := add(e); err != nil {
				return err
			}
		}
	}
}

// listReader lets several lists be read side by side. Call stop.
type listReader struct {
	head entry // its path is empty at the end, and after an error
	err  error
	next func() (entry, bool)
	stop func()
}

func read(produce producer) *listReader {
	r := &listReader{}
	r.next, r.stop = iter.Pull(func(yield func(entry) bool) {
		r.err = produce(func(e entry) error {
			if !yield(e) {
				return io.ErrClosedPipe
			}
			return nil
		})
	})
	r.pop()
	return r
}

func (r *listReader) pop() entry {
	e := r.head
	r.head, _ = r.next()
	return e
}

// take skips to a path, and returns its entry, which is empty if the list lacks it.
func (r *listReader) take(path string) entry {
	for before(r.head.path, path) {
		r.pop()
	}
	if r.head.path != path {
		return entry{path: path}
	}
	return r.pop()
}

// join visits each path that is in one of two lists.
func join(left, right producer, visit func(left, right entry) error) error {
	r := read(right)
	defer r.stop()
	catchUp := func(path string) error {
		for before(r.head.path, path) {
			e := r.pop()
			if err := visit(entry{path: e.path}, e); err != nil {
				return err
			}
		}
		return r.err
	}
	err := left(func(e entry) error {
		if err := catchUp(e.path); err != nil {
			return err
		}
		return visit(e, r.take(e.path))
	})
	if err != nil {
		return err
	}
	return catchUp("")
}
