package dircopy

// How does a standby store a list? A long one has only its differences from the base, which is an earlier record.
// So one changed file does not cost a new list of all.

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"

	"github.com/regent/regent/internal/host/disk"
)

const (
	// deltaFormat is the first byte of a file with differences. A list follows.
	deltaFormat = 2
	// deltaMax is the size from which a record becomes the base, in bytes. That is about a thousand names.
	deltaMax = 64 << 10
	// dropped is the step of a name that only the base has.
	dropped step = 255
)

// listFile is the path of a list in the keeper's own directory.
type listFile string

// base is the same for all lists of a target.
func (l listFile) base() listFile {
	return listFile(strings.TrimSuffix(string(l), filepath.Ext(string(l))) + ".base")
}

func (l listFile) each(visit func(entry) error) error {
	f, err := os.Open(string(l))
	if err != nil {
		return err
	}
	defer release(f)
	from := bufio.NewReaderSize(f, frameMax)
	if first, err := from.Peek(1); err != nil || first[0] != deltaFormat || l == l.base() {
		return decode(from)(visit)
	}
	_, _ = from.Discard(1) // it is in the buffer
	return withBase(decode(from), l.base().each)(visit)
}

// withBase applies differences to a base.
func withBase(delta, base producer) producer {
	return func(add func(entry) error) error {
		changes := read(delta)
		defer changes.stop()
		addUntil := func(path string) error {
			for before(changes.head.path, path) {
				if err := add(changes.pop()); err != nil {
					return err
				}
			}
			return changes.err
		}
		err := base(func(e entry) error {
			if err := addUntil(e.path); err != nil {
				return err
			}
			if changes.head.path == e.path {
				e = changes.pop()
			}
			if e.step == dropped {
				return nil
			}
			return add(e)
		})
		if err != nil {
			return err
		}
		return addUntil("")
	}
}

// withoutBase returns the differences of a list from a base.
func withoutBase(list, base producer) producer {
	return func(add func(entry) error) error {
		old := read(base)
		defer old.stop()
		dropUntil := func(path string) error {
			for before(old.head.path, path) {
				if err := add(entry{path: old.pop().path, step: dropped}); err != nil {
					return err
				}
			}
			return old.err
		}
		err := list(func(e entry) error {
			if err := dropUntil(e.path); err != nil {
				return err
			}
			if old.head.path == e.path && old.pop() == e {
				return nil
			}
			return add(e)
		})
		if err != nil {
			return err
		}
		return dropUntil("")
	}
}

// write replaces the list. produce may read the old one.
func (l listFile) write(durable bool, produce producer) error {
	if disk.Missing(string(l.base())) {
		return l.store(durable, nil, produce)
	}
	return l.store(durable, []byte{deltaFormat}, withoutBase(produce, l.base().each))
}

func (l listFile) store(durable bool, head []byte, produce producer) error {
	f, err := os.OpenFile(string(l)+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer release(f)
	if _, err = f.Write(head); err == nil {
		err = encode(f, produce)
	}
	if err == nil && durable {
		err = f.Sync()
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	if !durable {
		_ = os.Remove(string(l)) // ext4 writes a file to the disk when it replaces another
	}
	return os.Rename(f.Name(), string(l))
}

// update replaces each entry.
func (l listFile) update(durable bool, change func(*entry) error) error {
	return l.write(durable, func(add func(entry) error) error {
		var current entry // one allocation for all
		return l.each(func(e entry) error {
			current = e
			if err := change(&current); err != nil {
				return err
			}
			return add(current)
		})
	})
}

// rebase makes a large record the base. No other list of the target may exist.
// The record is whole on the disk before the old base goes, so a crash leaves no list with the wrong one.
func (l listFile) rebase() error {
	info, err := os.Stat(string(l))
	if err != nil || info.Size() <= deltaMax {
		return err
	}
	if !disk.Missing(string(l.base())) {
		if err := l.store(true, nil, l.each); err != nil {
			return err
		}
	}
	if err := disk.SyncDir(filepath.Dir(string(l))); err != nil {
		return err
	}
	// If these fail, there is the old base or none. Either only costs writes.
	_ = os.Remove(string(l.base()))
	_ = os.Link(string(l), string(l.base()))
	return disk.SyncDir(filepath.Dir(string(l)))
}

// dropDamagedBase keeps a damaged base from failing each copy. The lists that need it then count as damaged.
func (l listFile) dropDamagedBase() {
	if l.base().each(func(entry) error { return nil }) != nil {
		_ = os.Remove(string(l.base())) // there may be none
	}
}
